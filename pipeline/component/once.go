package component

import (
	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/once"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// Once returns the configuration for tasks that must run on only one node. If clustered is false,
// this node runs all of them. The instance must forward the messages from ReceiveMessage to its
// once.Tasks.
func (e Env) Once(clustered bool) once.Config {
	c := once.Config{
		Self:        e.Self,
		View:        e.View,
		Lease:       e.Lease,
		SendMessage: e.SendMessage,
		Reaches:     e.Reaches,
		Log:         e.Log,
	}

	if !clustered {
		c.View = cell.New(owner.Alone(e.Self))
		c.Lease = nil
	}
	return c
}
