package accounting

import (
	"slices"
	"strings"
)

// A role is the position of a component on the way of an item through the fleet.
type role uint8

const (
	roleProcessor role = iota // passes items from one component to another
	roleSource                // accepts items from outside, and keeps or returns those that it cannot forward
	roleSampler               // is a source that loses the items that it cannot forward
	roleWriter                // delivers items to a receiver
	roleRelay                 // sends items to a source of the same cluster
	roleNone                  // counts items that are not part of a signal
)

// rolePrefixes assigns roles by the start of a component's local ID. The first match applies.
var rolePrefixes = []struct {
	role     role
	prefixes []string
}{
	{roleProcessor, []string{
		"otelcol.receiver.loki.", "otelcol.receiver.prometheus.",
		"otelcol.exporter.loki.", "otelcol.exporter.prometheus.",
	}},
	{roleSource, []string{
		"prometheus.scrape.", "prometheus.operator.", "prometheus.receive_http.",
		"loki.source.", "faro.receiver.", "otelcol.receiver.", "pyroscope.receive_http.",
	}},
	{roleSampler, []string{"pyroscope.scrape.", "pyroscope.ebpf."}},
	{roleWriter, []string{
		"prometheus.remote_write.", "loki.write.", "pyroscope.write.", "otelcol.exporter.",
		"prometheus.echo.", "loki.echo.", "pyroscope.echo.",
	}},
	{roleNone, []string{"prometheus.exporter."}}, // their samples enter when they are scraped
}

// findRole returns the role of the component with the given ID.
func findRole(id string) role {
	for _, r := range rolePrefixes {
		if hasPrefix(id, r.prefixes...) {
			return r.role
		}
	}
	return roleProcessor
}

// hasPrefix reports whether the local part of a component's ID has one of the prefixes.
func hasPrefix(id string, prefixes ...string) bool {
	local := id[strings.LastIndexByte(id, '/')+1:]
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(local, prefix) })
}

// computeThroughput returns the part that a component with role r has in the throughput of a signal.
func computeThroughput[N int64 | float64](r role, a Amounts[N]) Throughput[N] {
	// A returned item is still with its sender, which may try again.
	t := Throughput[N]{Dropped: a.Dropped, Lost: a.Lost()}

	switch r {
	case roleSource:
		t.In = a.In() - a.Returned + a.Refused // the component that refuses an item counts it as lost
	case roleSampler:
		t.In = a.In()
		t.Lost = a.Failed
	case roleWriter:
		t.Delivered = a.Out
	case roleRelay:
		t.In = -a.Out // the source that receives them counts them again
	}
	return t
}
