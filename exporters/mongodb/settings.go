// Package mongodb exports the metrics of MongoDB servers, using Percona's exporter.
//
// The exporter adds 15 MB that few users need, so it requires the build tag mongodb. Without the
// tag, ErrMissing is not nil and New is a stub.
package mongodb

import "time"

// Settings select the server and its metrics.
type Settings struct {
	URI                          string
	Direct, Discover, Compatible bool            // query only this member; find all collections; add old metric names
	Collectors                   map[string]bool // the enabled collectors, by argument name
	SlowOperation                time.Duration   // operations that run longer are reported
}
