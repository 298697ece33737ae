package traffic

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
func (m *Meter) Signals(ctx context.Context) Signals {
	peers := m.cfg.ListLivePeers()
	ttl := max(poll.CacheTTL, time.Duration(len(peers))*signalsTTLPerPeer)
	return m.signals.Get(m.cfg.Now(), ttl, func() Signals { return m.pollSignals(poll.DetachContext(ctx), peers) })
}

func (m *Meter) pollSignals(ctx context.Context, peers []fleet.Peer) Signals {
	q := accounting.Query{}.Normalize(m.cfg.Now())
	req := poll.Request{Want: poll.WantBalance, Balance: q, BySignal: true}
	polled := poll.Peers(ctx, m.poller, peers, req, func() nodeSignals { return m.sumLocalSignals(q) })

	var parts [][]accounting.Signal
	var sizes []clusterSize
	for _, response := range polled.Responses {
		parts = append(parts, response.Value.Signals)
		sizes = append(sizes, response.Value.Sizes...)
	}

	// A large cluster relies on the copies of the neighbours, which take less memory.
	if len(peers) <= fleet.MaxSmallPeers {
		m.copies.addResponses(peers, polled.Responses, q.End)
	}
	for _, c := range selectCopies(m.copies.list(), polled.Responses, q.End) {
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
func (m *Meter) sumLocalSignals(q accounting.Query) nodeSignals {
	q.WithIntervals = true
	current := accounting.SumSignals(m.listBalances(q), q.End, m.isRelay)
	current = append(current, m.countAbandoned()...)

	now := m.cfg.Now()
	recent := accounting.Interval{At: now, Window: m.findRateSpan(q, now)}
	signals := accounting.AddEarlier(current, m.earlier.Signals, q.End, recent, m.earlier.Stopped)
	for i := range signals {
		signals[i].RemoveBefore(m.earlier.Since)
	}

	return nodeSignals{
		Signals: signals,
		Sizes:   m.listClusterSizes(q.End),
		Since:   m.earlier.Since.Round(0),
		Copies:  m.copies.listDeparted(m.cfg.ListLivePeers()),
	}
}

// countAbandoned returns the items of the abandoned queues, which no component counts, as queued.
func (m *Meter) countAbandoned() (parts []accounting.Signal) {
	if m.cfg.Abandoned == nil {
		return nil
	}

	for _, q := range m.cfg.Abandoned() {
		parts = append(parts, accounting.Signal{Unit: accounting.Unit(q.Unit).Signal(), Queued: q.Items})
	}
	return parts
}

func (m *Meter) isRelay(id string) bool { return m.cfg.IsRelay != nil && m.cfg.IsRelay(id) }

// nodeSignals is the response to a request for balances by signal.
type nodeSignals struct {
	Signals []accounting.Signal `json:"signals"`
	Sizes   []clusterSize       `json:"sizes"` // of the intervals in which the node served

	Since  time.Time     `json:"since,omitzero"`   // the start of the history
	Copies []historyCopy `json:"copies,omitempty"` // from departed processes
}
