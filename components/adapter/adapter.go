// Package adapter holds the code that the adapters of several namespaces share: arguments, exports,
// instances and live debugging, the base of all writers, and the HTTP server of components that
// listen.
package adapter

import (
	"fmt"
	"time"
)

// CheckPositive validates an interval, frequency or timeout.
func CheckPositive(name string, d time.Duration) error {
	if d <= 0 {
		return fmt.Errorf("%s must be greater than 0, for instance \"30s\"", name)
	}
	return nil
}

// Clustering is the block clustering.
type Clustering struct {
	Enabled bool `alloy:"enabled,attr"`
}

// ScrapeClustering is the clustering block of a component that scrapes a list of targets.
type ScrapeClustering struct {
	Enabled        bool     `alloy:"enabled,attr"`
	ExcludedLabels []string `alloy:"excluded_labels,attr,optional"`
}
