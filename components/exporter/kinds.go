package exporter

import "github.com/divvy-collector/divvy/pipeline/component"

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
