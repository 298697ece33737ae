package report

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Balances holds the item counts of components, summed over all nodes. It is the response of
// /api/v0/fleet/balance.
type Balances struct {
	Nodes      int                  `json:"nodes"`  // number of nodes that responded
	Window     time.Duration        `json:"window"` // of the rates
	Components []accounting.Balance `json:"components"`
	Silent     []fleet.Silent       `json:"silent"`
}

// Balances returns the balances that q selects.
func (r *Reporter) Balances(ctx context.Context, q accounting.Query) Balances {
	q = q.Normalize(r.cfg.Now())
	req := poll.Request{Want: poll.WantBalance, Balance: q}
	polled := poll.All(ctx, r.poller, req, func() []accounting.Balance { return r.listBalances(q) })

	return Balances{
		Nodes:      len(polled.Responses),
		Window:     q.Window,
		Components: accounting.Merge(polled.Values()),
		Silent:     fleet.NonNil(polled.Silent),
	}
}

func (r *Reporter) listBalances(q accounting.Query) []accounting.Balance {
	if r.cfg.Balances == nil {
		return nil
	}

	now := r.cfg.Now()
	span := r.findRateSpan(q, now)
	share := min(1, r.findUptime(now).Seconds()/span.Seconds())

	list := r.cfg.Balances(q)
	for _, b := range list {
		b.ScaleRates(share)
		b.EditFailures(func(f *accounting.Failure) { f.Node = r.cfg.Self })
	}
	return list
}

// findRateSpan returns the time over which this node averages its rates: the window, unless no node has
// served for that long. All nodes use about the same time, so that the sum does not overstate the
// backlog that a new process works off in its first seconds.
func (r *Reporter) findRateSpan(q accounting.Query, now time.Time) time.Duration {
	longest := r.findUptime(now)
	for _, m := range r.Observer.HistoryView().Members() {
		if m.Serves(now) && !m.From.IsZero() {
			longest = max(longest, now.Sub(m.From))
		}
	}
	return min(longest, q.Normalize(now).Window)
}

// findUptime returns the age of this process, and at least a second.
func (r *Reporter) findUptime(now time.Time) time.Duration {
	return max(now.Sub(r.started), time.Second)
}
