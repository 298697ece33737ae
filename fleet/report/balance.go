package report

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
)

// Balances holds the item counts of components, summed over all nodes. It is the response of
// /api/v0/fleet/balance.
type Balances struct {
	Nodes      int                  `json:"nodes"`  // number of nodes that responded
	Window     time.Duration        `json:"window"` // of the rates
	Components []accounting.Balance `json:"components"`
	Silent     []Silent             `json:"silent"`
}

// Balances returns the balances that q selects.
func (r *Reporter) Balances(ctx context.Context, q accounting.Query) Balances {
	q = q.Normalize(r.cfg.Now())
	req := request{Want: wantBalance, Balance: q}
	polled := pollAll(ctx, r.poller, req, func() []accounting.Balance { return r.listBalances(q) })

	return Balances{
		Nodes:      len(polled.responses),
		Window:     q.Window,
		Components: accounting.Merge(polled.values()),
		Silent:     nonNil(polled.silent),
	}
}

func (r *Reporter) listBalances(q accounting.Query) []accounting.Balance {
	if r.cfg.Balances == nil {
		return nil
	}

	list := r.cfg.Balances(q)
	for _, b := range list {
		b.EditFailures(func(f *accounting.Failure) { f.Node = r.cfg.Self })
	}
	return list
}
