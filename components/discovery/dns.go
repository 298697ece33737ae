package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/dns"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// DNS returns the component type discovery.dns.
func DNS() component.Kind {
	return NewTargetsKind("discovery.dns", NewFinder(dnsSDArguments.buildConfig))
}

// dnsSDArguments are the arguments of discovery.dns: a target for each record.
type dnsSDArguments struct {
	Names           []string      `alloy:"names,attr"`                     // each becomes __meta_dns_name
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"` // the TTLs of records are ignored
	Type            string        `alloy:"type,attr,optional"`             // SRV, A, AAAA, MX or NS
	Port            int           `alloy:"port,attr,optional"`             // not used for SRV, whose records have one
}

// SetToDefault sets the documented defaults.
func (a *dnsSDArguments) SetToDefault() {
	*a = dnsSDArguments{RefreshInterval: 30 * time.Second, Type: "SRV"}
}

// Validate requires a port for record types that contain none.
func (a *dnsSDArguments) Validate() error {
	errs := []error{adapter.CheckPositive("refresh_interval", a.RefreshInterval)}
	switch strings.ToUpper(a.Type) {
	case "SRV":
	case "A", "AAAA", "MX", "NS":
		if a.Port <= 0 || a.Port > 65535 {
			errs = append(errs, fmt.Errorf("port must be set, from 1 to 65535, for records of type %q", a.Type))
		}
	default:
		errs = append(errs, fmt.Errorf("unknown type %q: use one of SRV, A, AAAA, MX, NS", a.Type))
	}
	return errors.Join(errs...)
}

func (a dnsSDArguments) buildConfig() sd.Config {
	return &dnsConfig{&dns.SDConfig{
		Names:           a.Names,
		RefreshInterval: model.Duration(a.RefreshInterval),
		Type:            a.Type,
		Port:            a.Port,
	}}
}

// dnsConfig configures Prometheus' discoverer and adds logging of names without records. The
// discoverer does not treat these as errors, although they are often typos.
type dnsConfig struct{ *dns.SDConfig }

// NewDiscoverer implements sd.Config.
func (c *dnsConfig) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	d, err := c.SDConfig.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	return &dnsDiscoverer{Discoverer: d, log: opts.Logger, recordType: strings.ToUpper(c.Type)}, nil
}

// A dnsDiscoverer forwards target groups and logs the names that have no records.
type dnsDiscoverer struct {
	sd.Discoverer
	log        *slog.Logger
	recordType string
}

// Run runs the discoverer until ctx is done.
func (d *dnsDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	found := make(chan []*targetgroup.Group)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { d.Discoverer.Run(ctx, found) })

	for {
		var list []*targetgroup.Group
		select {
		case list = <-found:
		case <-ctx.Done():
			return
		}

		for _, g := range list {
			if len(g.Targets) == 0 {
				d.log.Error("DNS name has no records", "err", fmt.Errorf("%s has no %s records", g.Source, d.recordType))
			}
		}

		select {
		case up <- list:
		case <-ctx.Done():
			return
		}
	}
}
