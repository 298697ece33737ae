package component

import (
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/singleton"
)

// Once returns the configuration for tasks that must run on only one node. If clustered is false,
// this node runs all of them. The instance must forward the messages from ReceiveMessage to its
// singleton.Tasks.
func (e Env) Once(clustered bool) singleton.Config {
	c := singleton.Config{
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
