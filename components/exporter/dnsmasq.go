package exporter

import (
	"github.com/google/dnsmasq_exporter/collector"
	"github.com/miekg/dns"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Dnsmasq returns the component type prometheus.exporter.dnsmasq.
func Dnsmasq() component.Kind { return exportercore.NewKind("dnsmasq", openDnsmasq) }

type dnsmasqArguments struct {
	Address      string `alloy:"address,attr,optional"`
	LeasesFile   string `alloy:"leases_file,attr,optional"`
	ExposeLeases bool   `alloy:"expose_leases,attr,optional"` // a metric for each lease
}

// SetToDefault sets the documented defaults.
func (a *dnsmasqArguments) SetToDefault() {
	*a = dnsmasqArguments{Address: "localhost:53", LeasesFile: "/var/lib/misc/dnsmasq.leases"}
}

func openDnsmasq(_ component.Env, a dnsmasqArguments) (*exportercore.Source, error) {
	c := collector.New(collector.Config{
		DnsClient: new(dns.Client), DnsmasqAddr: a.Address, LeasesPath: a.LeasesFile, ExposeLeases: a.ExposeLeases,
	})
	return &exportercore.Source{Instance: a.Address, Metrics: exportercore.NewMetricsHandler("dnsmasq_exporter", c)}, nil
}
