package component

import (
	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/once"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// Once returns among whom an instance shares what must be done once: the nodes of the
// cluster, or nobody. The instance hands what it is ReceiveMessage to its once.Tasks.
func (e Env) Once(clustered bool) once.Config {
	e.applyDeprecated()
	c := once.Config{Self: e.Self, View: e.View, Lease: e.Lease, SendMessage: e.SendMessage, Reaches: e.Reaches, Log: e.Log}
	if !clustered {
		c.View, c.Lease = cell.New(owner.Alone(e.Self)), nil
	}
	return c
}
