package report

import (
	"context"
	"errors"
	"slices"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/tap"
)

// PollTap returns the new items of all nodes. If this node rejects the request, the others are not
// polled, so a client gets no data through a node that has live debugging off.
func (r *Reporter) PollTap(ctx context.Context, req tap.Request) ([]tap.Item, []fleet.Silent, error) {
	own, err := r.pollTapHere(req)
	if err != nil {
		return nil, nil, err
	}

	polled := poll.All(ctx, r.poller, poll.Request{Want: poll.WantTap, Tap: req}, func() []tap.Item { return own })
	return slices.Concat(polled.Values()...), polled.Silent, nil
}

func (r *Reporter) pollTapHere(req tap.Request) ([]tap.Item, error) {
	if r.cfg.Taps == nil {
		return nil, errors.New("this node has no live data")
	}
	return r.cfg.Taps.Poll(req)
}
