package report

import (
	"context"
	"fmt"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A History holds the statistics of one endpoint for the last hour.
type History struct {
	Component string         `json:"component"`
	Endpoint  string         `json:"endpoint"` // its name
	Points    []status.Point `json:"points"`   // the oldest first
}

// Histories returns the History of each endpoint of a node. It fails if the node is unknown or does
// not respond.
func (r *Reporter) Histories(ctx context.Context, node string) ([]History, error) {
	if node == r.cfg.Self {
		return r.listLocalHistories(), nil
	}

	for _, p := range r.cfg.ListLivePeers() {
		if p.Name == node {
			ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
			defer cancel()
			return poll.Send[[]History](ctx, r.poller, p, poll.Request{Want: poll.WantHistory})
		}
	}
	return nil, fmt.Errorf("no node %q is in the cluster", node)
}

// listLocalHistories returns the History of each endpoint of this node.
func (r *Reporter) listLocalHistories() []History {
	if r.cfg.Histories == nil {
		return []History{}
	}
	return fleet.NonNil(r.cfg.Histories())
}
