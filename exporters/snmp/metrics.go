package snmp

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/snmp_exporter/collector"
)

// newScrapeMetrics returns the collector's metrics about itself, registered with r. As in Alloy,
// each scrape has its own, so they start at zero.
func newScrapeMetrics(r prometheus.Registerer) collector.Metrics {
	f := promauto.With(r)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}

	return collector.Metrics{
		SNMPCollectionDuration: f.NewHistogramVec(prometheus.HistogramOpts{
			Name: "snmp_collection_duration_seconds", Help: "Time taken to collect a module.",
		}, []string{"module"}),
		SNMPDuration: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "snmp_packet_duration_seconds",
			Help:    "Round-trip time of SNMP packets.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 15),
		}),
		SNMPUnexpectedPduType: counter("snmp_unexpected_pdu_type_total", "Number of variables of an unexpected type."),
		SNMPPackets:           counter("snmp_packets_total", "Number of SNMP packets sent, including retries."),
		SNMPRetries:           counter("snmp_packet_retries_total", "Number of SNMP packets sent again."),
		SNMPInflight:          f.NewGauge(prometheus.GaugeOpts{Name: "snmp_request_in_flight", Help: "Number of modules being collected."}),
	}
}
