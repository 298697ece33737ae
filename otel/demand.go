package otel

import (
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Demander returns the Demand of the destinations that a signal reaches. It does not block. The host
// of a component is one.
type Demander interface {
	FindDemand(wire.Signal) telemetry.Demand
}

// SetDemand sets the function behind FindDemand. It must be called before g is used.
func (g *Gate) SetDemand(find func(wire.Signal) telemetry.Demand) { g.findDemand = &find }

// FindDemand implements Demander. Without SetDemand, the component behind g always needs data.
func (g *Gate) FindDemand(s wire.Signal) telemetry.Demand {
	if g.findDemand == nil {
		return telemetry.NeedsData
	}
	return (*g.findDemand)(s)
}

// FindDemand implements Demander.
func (o *Outlet) FindDemand(s wire.Signal) (d telemetry.Demand) {
	to := o.targets()
	for _, gate := range SelectBySignal(s, to.Metrics, to.Logs, to.Traces) {
		d = max(d, gate.FindDemand(s))
	}
	return d
}
