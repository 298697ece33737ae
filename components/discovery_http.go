package components

import (
	"errors"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery/lists"
)

// httpSDArguments are the arguments of discovery.http: target groups in JSON
// from a URL. A request ends with the refresh interval, or after a minute.
type httpSDArguments struct {
	HTTP args.HTTPClient `alloy:",squash"`

	// RefreshInterval is sent along, so that the server can tell how fresh
	// its answer has to be.
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`

	// URL answers with a JSON list of target groups. It becomes the label
	// __meta_url of the targets, so it is better to hold no password.
	URL args.URL `alloy:"url,attr" check:"url"`
}

// SetToDefault sets the documented defaults.
func (a *httpSDArguments) SetToDefault() {
	*a = httpSDArguments{RefreshInterval: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate reports everything that is wrong, joined.
func (a *httpSDArguments) Validate() error {
	return errors.Join(
		positive("refresh_interval", a.RefreshInterval),
		a.HTTP.Validate(),
	)
}

// buildConfig returns the set-up of the discoverer.
func (a httpSDArguments) buildConfig() sd.Config {
	return &lists.Server{URL: string(a.URL), Every: a.RefreshInterval, HTTP: a.HTTP.Prometheus()}
}
