package fleet

import (
	"slices"
	"strings"
)

// A problem may come from a peer of any version, and identifies its component only by ID. This file
// has all decisions that depend on the namespace in that ID.

// FindsTargets reports whether p is about a component that discovers or scrapes targets. If so,
// lists of targets may be incomplete.
func (p Problem) FindsTargets() bool {
	return p.hasComponentPrefix("discovery.", "prometheus.scrape.", "prometheus.operator.", "pyroscope.scrape.")
}

// IsOfLogs reports whether p is about a component that reads or sends logs.
func (p Problem) IsOfLogs() bool { return p.hasComponentPrefix("loki.", "faro.") }

// hasComponentPrefix reports whether the local ID of p's component has one of the prefixes.
func (p Problem) hasComponentPrefix(prefixes ...string) bool {
	local := p.Component[strings.LastIndexByte(p.Component, '/')+1:]
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(local, prefix) })
}

// deliveryRunbooks are the runbooks for the writers of one signal.
type deliveryRunbooks struct{ delayed, lost string }

// findDeliveryRunbooks returns the runbooks for the writer with the given ID.
func findDeliveryRunbooks(id string) deliveryRunbooks {
	switch p := (Problem{Component: id}); {
	case p.IsOfLogs():
		return deliveryRunbooks{"runbooks#divvylogsbehind", "runbooks#divvyloglinesdropped"}
	case p.hasComponentPrefix("otelcol."):
		return deliveryRunbooks{"runbooks#divvyotlpbehind", "runbooks#divvyotlpdropped"}
	case p.hasComponentPrefix("pyroscope."):
		return deliveryRunbooks{"runbooks#divvyprofilesbehind", "runbooks#divvyprofilesdropped"}
	}
	return deliveryRunbooks{"runbooks#divvybackloggrowing", "runbooks#divvydatadropped"}
}
