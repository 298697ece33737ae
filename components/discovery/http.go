package discovery

import (
	"errors"
	"time"

	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// HTTP returns the component type discovery.http.
func HTTP() component.Kind {
	build := NewFinder(httpSDArguments.buildConfig)
	return component.Of[httpSDArguments, adapter.TargetsExport]("discovery.http", build).
		As(accounting.RoleDiscovery, component.OnlyReads, component.Discovers).Shows(live.Targets)
}

// httpSDArguments are the arguments of discovery.http: target groups in JSON from a URL. A request
// times out after the refresh interval, or after a minute.
type httpSDArguments struct {
	HTTP args.HTTPClient `alloy:",squash"`

	// RefreshInterval is also sent to the server, to indicate how fresh the response must be.
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"`

	// URL serves a JSON list of target groups. It becomes the __meta_url label of the targets, so
	// it should not contain a password.
	URL args.URL `alloy:"url,attr" check:"url"`
}

// SetToDefault sets the documented defaults.
func (a *httpSDArguments) SetToDefault() {
	*a = httpSDArguments{RefreshInterval: time.Minute}
	a.HTTP.SetToDefault()
}

// Validate returns all argument errors, joined.
func (a *httpSDArguments) Validate() error {
	return errors.Join(
		adapter.CheckPositive("refresh_interval", a.RefreshInterval),
		a.HTTP.Validate(),
	)
}

func (a httpSDArguments) buildConfig() sd.Config {
	return &discovery.Server{URL: string(a.URL), Every: a.RefreshInterval, HTTP: a.HTTP.Prometheus()}
}
