package components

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

	"github.com/divvy-collector/divvy/internal/supervise"
)

// dnsSDArguments are the arguments of discovery.dns: a target for each record.
type dnsSDArguments struct {
	Names           []string      `alloy:"names,attr"`                     // each becomes __meta_dns_name
	RefreshInterval time.Duration `alloy:"refresh_interval,attr,optional"` // records' lifetimes are not looked at
	Type            string        `alloy:"type,attr,optional"`             // SRV, A, AAAA, MX or NS
	Port            int           `alloy:"port,attr,optional"`             // not used for SRV, whose records have one
}

// SetToDefault sets the documented defaults.
func (a *dnsSDArguments) SetToDefault() {
	*a = dnsSDArguments{RefreshInterval: 30 * time.Second, Type: "SRV"}
}

// Validate requires a port where records have none.
func (a *dnsSDArguments) Validate() error {
	errs := []error{positive("refresh_interval", a.RefreshInterval)}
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

// buildConfig returns the set-up of the discoverer.
func (a dnsSDArguments) buildConfig() sd.Config {
	return &dnsConfig{&dns.SDConfig{
		Names:           a.Names,
		RefreshInterval: model.Duration(a.RefreshInterval),
		Type:            a.Type,
		Port:            a.Port,
	}}
}

// dnsConfig is the set-up of Prometheus' discoverer with a word about names that
// have no records: a mistyped one is found nowhere, which is no error to it.
type dnsConfig struct{ *dns.SDConfig }

// NewDiscoverer returns a discoverer that has not asked yet.
func (r *dnsConfig) NewDiscoverer(opts sd.DiscovererOptions) (sd.Discoverer, error) {
	d, err := r.SDConfig.NewDiscoverer(opts)
	if err != nil {
		return nil, err
	}
	return &dnsDiscoverer{Discoverer: d, log: opts.Logger, recordType: strings.ToUpper(r.Type)}, nil
}

// A dnsDiscoverer passes groups on and logs which names have none.
type dnsDiscoverer struct {
	sd.Discoverer
	log        *slog.Logger
	recordType string // of the records
}

// Run runs the discoverer until ctx is done.
func (f *dnsDiscoverer) Run(ctx context.Context, up chan<- []*targetgroup.Group) {
	found := make(chan []*targetgroup.Group)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { f.Discoverer.Run(ctx, found) })
	for {
		var list []*targetgroup.Group
		select {
		case list = <-found:
		case <-ctx.Done():
			return
		}
		for _, g := range list {
			if len(g.Targets) == 0 {
				f.log.Error("DNS name has no records", "err", fmt.Errorf("%s has no %s records", g.Source, f.recordType))
			}
		}
		select {
		case up <- list:
		case <-ctx.Done():
			return
		}
	}
}
