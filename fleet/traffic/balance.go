package traffic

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
func (m *Meter) Balances(ctx context.Context, q accounting.Query) Balances {
	q = q.Normalize(m.cfg.Now())
	req := poll.Request{Want: poll.WantBalance, Balance: q}
	polled := poll.All(ctx, m.poller, req, func() []accounting.Balance { return m.listBalances(q) })

	return Balances{
		Nodes:      len(polled.Responses),
		Window:     q.Window,
		Components: accounting.Merge(polled.Values()),
		Silent:     fleet.NonNil(polled.Silent),
	}
}

func (m *Meter) listBalances(q accounting.Query) []accounting.Balance {
	if m.cfg.Balances == nil {
		return nil
	}

	now := m.cfg.Now()
	span := m.findRateSpan(q, now)
	share := min(1, m.findUptime(now).Seconds()/span.Seconds())

	list := m.cfg.Balances(q)
	for _, b := range list {
		b.ScaleRates(share)
		b.EditFailures(func(f *accounting.Failure) { f.Node = m.cfg.Self })
	}
	return list
}

// findRateSpan returns the time over which this node averages its rates: the window, unless no node has
// served for that long. All nodes use about the same time, so that the sum does not overstate the
// backlog that a new process works off in its first seconds.
func (m *Meter) findRateSpan(q accounting.Query, now time.Time) time.Duration {
	longest := m.findUptime(now)
	for _, member := range m.historyView().Members() {
		if member.Serves(now) && !member.From.IsZero() {
			longest = max(longest, now.Sub(member.From))
		}
	}
	return min(longest, q.Normalize(now).Window)
}

// findUptime returns the age of this process, and at least a second.
func (m *Meter) findUptime(now time.Time) time.Duration {
	return max(now.Sub(m.started), time.Second)
}
