// Package exporter implements the prometheus.exporter components. They expose the metrics of this
// machine, a database or another system as targets at an address that only this process can dial.
// Package components/exporter/exportercore has the adapter that they share.
package exporter

import (
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Kinds returns the component types of this package, in the order of the manual.
func Kinds() []component.Kind {
	return []component.Kind{
		Apache(),
		Azure(),
		Blackbox(),
		Cadvisor(),
		Cloudwatch(),
		Consul(),
		Dnsmasq(),
		Elasticsearch(),
		GCP(),
		GitHub(),
		Kafka(),
		KubeState(),
		Memcached(),
		MongoDB(),
		MSSQL(),
		MySQL(),
		Postgres(),
		Process(),
		Redis(),
		Self(),
		SNMP(),
		Squid(),
		Static(),
		Statsd(),
		Unix(),
		Windows(),
	}
}

// Exports are the scrape targets of an exporter.
type Exports = exportercore.Exports

// Self returns the component type prometheus.exporter.self, which exposes divvy's own metrics.
func Self() component.Kind { return exportercore.Self() }

// Unix returns the component type prometheus.exporter.unix, which exposes the host metrics of
// node_exporter.
func Unix() component.Kind { return exportercore.Unix() }
