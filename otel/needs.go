package otel

import (
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/otel/wire"
)

// Needs pass against the flow of data, from the exporters to the components that hold data for them.
// They are looked up for each request, because a reload of any component on the way may change them.

// SetNeeds sets the function that returns the Needs of the exporters that a signal reaches through g.
// It must be called before g is used.
func (g *Gate) SetNeeds(find func(wire.Signal) Needs) { g.findNeeds = &find }

// FindNeeds returns the Needs of the exporters that a signal reaches through g.
func (g *Gate) FindNeeds(s wire.Signal) Needs {
	if g.findNeeds == nil {
		return Needs{}
	}
	return (*g.findNeeds)(s)
}

// FindNeeds returns the Needs of the targets of a signal, without Defaults. Their order and the
// spelling of their headers do not affect the result.
func (o *Outlet) FindNeeds(s wire.Signal) Needs { return o.combineNeeds(s) }

// FindAllNeeds is like FindNeeds for all signals.
func (o *Outlet) FindAllNeeds() Needs { return o.combineNeeds(wire.Signals[:]...) }

func (o *Outlet) combineNeeds(signals ...wire.Signal) (all Needs) {
	to := o.targets()
	for _, s := range signals {
		for _, gate := range SelectBySignal(s, to.Metrics, to.Logs, to.Traces) {
			n := gate.FindNeeds(s)
			all.Attributes = append(all.Attributes, n.Attributes...)
			for _, name := range n.Headers {
				all.Headers = append(all.Headers, strings.ToLower(name))
			}
		}
	}

	slices.Sort(all.Headers)
	slices.Sort(all.Attributes)
	return Needs{Headers: slices.Compact(all.Headers), Attributes: slices.Compact(all.Attributes)}
}
