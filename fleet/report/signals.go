package report

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Signals holds the throughput of each signal that is in use, summed over all nodes. It is the
// response of /api/v0/fleet/signals.
type Signals struct {
	Nodes   int                 `json:"nodes"`  // number of nodes that responded
	Window  time.Duration       `json:"window"` // of the rates
	Signals []accounting.Signal `json:"signals"`
	Silent  []fleet.Silent      `json:"silent"`

	// WithoutHistory is always empty. It is a documented field of the API.
	WithoutHistory []string `json:"withoutHistory"`
}

// signalsTTLPerPeer extends the time for which Signals is cached, so that open pages cause at most
// about seven requests per second in a cluster of any size.
const signalsTTLPerPeer = 150 * time.Millisecond

// Signals returns the items that enter and leave the fleet, with an hour of history.
func (r *Reporter) Signals(ctx context.Context) Signals {
	peers := r.cfg.ListLivePeers()
	ttl := max(poll.CacheTTL, time.Duration(len(peers))*signalsTTLPerPeer)
	return r.signals.Get(r.cfg.Now(), ttl, func() Signals { return r.pollSignals(poll.DetachContext(ctx), peers) })
}

func (r *Reporter) pollSignals(ctx context.Context, peers []fleet.Peer) Signals {
	q := accounting.Query{}.Normalize(r.cfg.Now())
	req := poll.Request{Want: poll.WantBalance, Balance: q, BySignal: true}
	polled := poll.Peers(ctx, r.poller, peers, req, func() nodeSignals { return r.sumLocalSignals(q) })

	var parts [][]accounting.Signal
	var sizes []clusterSize
	for _, response := range polled.Responses {
		parts = append(parts, response.Value.Signals)
		sizes = append(sizes, response.Value.Sizes...)
	}

	// A large cluster relies on the copies of the neighbours, which take less memory.
	if len(peers) <= fleet.MaxSmallPeers {
		r.copies.addResponses(peers, polled.Responses, q.End)
	}
	for _, c := range selectCopies(r.copies.list(), polled.Responses, q.End) {
		part, partSizes := c.resample(q.End)
		parts = append(parts, part)
		sizes = append(sizes, partSizes...)
	}

	sums := accounting.MergeSignals(parts)
	markMissing(sums, sizes)

	return Signals{
		Nodes:          len(polled.Responses),
		Window:         q.Window,
		Signals:        sums,
		Silent:         fleet.NonNil(polled.Silent),
		WithoutHistory: []string{},
	}
}

// sumLocalSignals returns this node's part of each signal. Its size does not depend on the number of
// components.
func (r *Reporter) sumLocalSignals(q accounting.Query) nodeSignals {
	q.WithIntervals = true
	current := accounting.SumSignals(r.listBalances(q), q.End, r.isRelay)
	current = append(current, r.countAbandoned()...)

	now := r.cfg.Now()
	recent := accounting.Interval{At: now, Window: r.findRateSpan(q, now)}
	signals := accounting.AddEarlier(current, r.earlier.Signals, q.End, recent, r.earlier.Stopped)
	for i := range signals {
		signals[i].RemoveBefore(r.earlier.Since)
	}

	return nodeSignals{
		Signals: signals,
		Sizes:   r.listClusterSizes(q.End),
		Since:   r.earlier.Since.Round(0),
		Copies:  r.copies.listDeparted(r.cfg.ListLivePeers()),
	}
}

// countAbandoned returns the items of the abandoned queues, which no component counts, as queued.
func (r *Reporter) countAbandoned() (parts []accounting.Signal) {
	if r.cfg.Abandoned == nil {
		return nil
	}

	for _, q := range r.cfg.Abandoned() {
		parts = append(parts, accounting.Signal{Unit: accounting.Unit(q.Unit).Signal(), Queued: q.Items})
	}
	return parts
}

func (r *Reporter) isRelay(id string) bool { return r.cfg.IsRelay != nil && r.cfg.IsRelay(id) }

// nodeSignals is the response to a request for balances by signal.
type nodeSignals struct {
	Signals []accounting.Signal `json:"signals"`
	Sizes   []clusterSize       `json:"sizes"` // of the intervals in which the node served

	Since  time.Time     `json:"since,omitzero"`   // the start of the history
	Copies []historyCopy `json:"copies,omitempty"` // from departed processes
}
