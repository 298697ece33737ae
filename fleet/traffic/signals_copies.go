package traffic

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

const (
	// copyEvery is the interval at which a node copies its neighbour's history. About this much of the
	// history before a crash has to be estimated.
	copyEvery = 30 * time.Second

	// copyRetention is the span of the charts.
	copyRetention = time.Hour

	// maxDepartedCopies bounds the size of a response while nodes are replaced. A copy takes about
	// 10 kB for each signal.
	maxDepartedCopies = 8
)

// A historyCopy is the history of a node's signals, kept for the time after its process has ended.
// Node and Since identify a history, which continues across orderly restarts.
type historyCopy struct {
	Node    string              `json:"node"`
	Since   time.Time           `json:"since"`
	End     time.Time           `json:"end"`
	Signals []accounting.Signal `json:"signals"`
	Sizes   []clusterSize       `json:"sizes"`

	instance string // of the peer's process; empty if the copy was read from disk
}

// newHistoryCopy returns the history in a node's response, without the last point if that overlaps
// the one before it.
func newHistoryCopy(node string, n nodeSignals, end time.Time) historyCopy {
	c := historyCopy{Node: node, Since: n.Since, End: end.Truncate(accounting.ShortInterval), Sizes: n.Sizes}
	isAfterEnd := func(p accounting.SignalPoint) bool { return p.At.After(c.End) }

	for _, s := range n.Signals {
		points := slices.DeleteFunc(slices.Clone(s.History), isAfterEnd)
		c.Signals = append(c.Signals, accounting.Signal{Unit: s.Unit, History: points})
	}
	return c
}

// resample returns the node's part in those intervals before end that the copy covers completely.
func (c historyCopy) resample(end time.Time) (signals []accounting.Signal, sizes []clusterSize) {
	covered := slices.DeleteFunc(accounting.ListIntervals(end), func(i accounting.Interval) bool {
		return i.Start().Before(c.Since) || i.At.After(c.End)
	})

	for _, s := range c.Signals {
		part := accounting.Signal{Unit: s.Unit}
		for _, i := range covered {
			rates := accounting.AverageRates(s.History, i)
			part.History = append(part.History, accounting.SignalPoint{Interval: i, Throughput: rates})
		}
		signals = append(signals, part)
	}

	for _, size := range c.Sizes {
		if slices.ContainsFunc(covered, func(i accounting.Interval) bool { return i.At.Unix() == size.At }) {
			sizes = append(sizes, size)
		}
	}
	return signals, sizes
}

// keepLatestCopies returns the latest copy of each history that has not expired, the latest first.
func keepLatestCopies(copies []historyCopy, now time.Time) (list []historyCopy) {
	type historyID struct {
		node  string
		since time.Time // in UTC, so that equal times are equal keys
	}
	isListed := map[historyID]bool{}

	latestFirst := func(a, b historyCopy) int { return b.End.Compare(a.End) }
	for _, c := range slices.SortedStableFunc(slices.Values(copies), latestFirst) {
		id := historyID{c.Node, c.Since.UTC()}
		if now.Sub(c.End).Abs() < copyRetention && !isListed[id] {
			isListed[id] = true
			list = append(list, c)
		}
	}
	return list
}

// selectCopies returns a copy of each history that is in none of the responses.
func selectCopies(own []historyCopy, responses []poll.Response[nodeSignals], now time.Time) []historyCopy {
	copies := slices.Clone(own)
	starts := map[string]time.Time{}
	for _, response := range responses {
		copies = append(copies, response.Value.Copies...)
		starts[response.Node] = response.Value.Since
	}

	// After a rollback the start is zero, and the node may have continued any of its histories.
	copies = slices.DeleteFunc(copies, func(c historyCopy) bool {
		since, hasResponded := starts[c.Node]
		return hasResponded && since.Before(c.End)
	})
	return keepLatestCopies(copies, now)
}

// A copyStore holds copies of histories. It is safe for concurrent use.
type copyStore struct {
	mu     sync.Mutex
	copies []historyCopy // the latest first
}

// addResponses stores the histories of the peers that have responded to a query that ends at end.
func (s *copyStore) addResponses(peers []fleet.Peer, responses []poll.Response[nodeSignals], end time.Time) {
	instances := map[string]string{}
	for _, p := range peers {
		instances[p.Name] = cmp.Or(instances[p.Name], p.Instance)
	}

	var added []historyCopy
	for _, response := range responses {
		instance, isPeer := instances[response.Node]
		if isPeer && !response.Value.Since.IsZero() {
			c := newHistoryCopy(response.Node, response.Value, end)
			c.instance = instance
			added = append(added, c)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies = keepLatestCopies(append(added, s.copies...), end)
}

func (s *copyStore) list() []historyCopy {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.copies)
}

// listDeparted returns the latest copies from processes that are not among the live peers.
func (s *copyStore) listDeparted(live []fleet.Peer) []historyCopy {
	type process struct{ name, instance string }
	isAlive := map[process]bool{}
	for _, p := range live {
		isAlive[process{p.Name, p.Instance}] = !p.Down
	}

	departed := slices.DeleteFunc(s.list(), func(c historyCopy) bool { return isAlive[process{c.Node, c.instance}] })
	return departed[:min(len(departed), maxDepartedCopies)]
}

// Run keeps a copy of one peer's history until ctx is done.
func (m *Meter) Run(ctx context.Context) {
	for m.cfg.Balances != nil && backoff.Sleep(ctx, copyEvery) {
		peers := chooseNeighbour(m.cfg.Self, m.cfg.ListLivePeers())
		q := accounting.Query{}.Normalize(m.cfg.Now())
		req := poll.Request{Want: poll.WantBalance, Balance: q, BySignal: true}

		polled := poll.Peers(ctx, m.poller, peers, req, func() nodeSignals { return nodeSignals{} })
		m.copies.addResponses(peers, polled.Responses, q.End)
	}
}

// chooseNeighbour returns the peer that follows self in the ring of names, if there is one.
func chooseNeighbour(self string, peers []fleet.Peer) []fleet.Peer {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p fleet.Peer) bool { return p.Foreign || p.Down })
	if len(peers) == 0 {
		return nil
	}

	slices.SortFunc(peers, func(a, b fleet.Peer) int { return cmp.Compare(a.Name, b.Name) })
	next := max(0, slices.IndexFunc(peers, func(p fleet.Peer) bool { return p.Name > self }))
	return peers[next : next+1]
}
