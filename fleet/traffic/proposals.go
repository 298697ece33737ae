package traffic

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Proposals are rules for the largest metric families.
type Proposals struct {
	Families []volume.Family `json:"families"`
	Silent   []fleet.Silent  `json:"silent"` // their series are not counted
}

// A proposer proposes rules for the fleet in two rounds of requests. The first finds the largest
// families and their labels, and the second counts the series that would remain. It caches the last
// result, so that an open page costs little.
type proposer struct {
	meter  *localVolume
	poller *poll.Poller

	mu     sync.Mutex
	query  volume.Query
	result *Proposals
	until  time.Time
}

// proposeRules returns the proposals for q, whose selector is matchers.
func (p *proposer) proposeRules(ctx context.Context, q volume.Query, matchers selector.Selector) *Proposals {
	if cached := p.findCached(q); cached != nil {
		return cached
	}
	start := time.Now()
	ctx = poll.DetachContext(ctx)

	req := poll.Request{Want: poll.WantFamilies, Volume: q}
	families := poll.All(ctx, p.poller, req, func() []volume.FamilyCount { return p.meter.countFamilies(q) })
	candidates := volume.ListCandidates(slices.Concat(families.Values()...), q.Limit)

	req = poll.Request{Want: poll.WantGroups, Volume: q, Candidates: candidates}
	groups := poll.All(ctx, p.poller, req, func() [][]volume.GroupCount { return p.meter.countGroups(q, candidates) })

	result := &Proposals{
		Families: volume.Propose(matchers, candidates, slices.Concat(groups.Values()...)),
		Silent:   fleet.NonNil(groups.Silent),
	}
	for _, s := range families.Silent {
		if !slices.ContainsFunc(result.Silent, func(other fleet.Silent) bool { return other.Name == s.Name }) {
			result.Silent = append(result.Silent, s)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.query = q
	p.result = result
	p.until = start.Add(min(poll.ThrottleFactor*time.Since(start), 30*time.Second))
	return result
}

func (p *proposer) findCached(q volume.Query) *Proposals {
	p.mu.Lock()
	defer p.mu.Unlock()

	if q == p.query && time.Now().Before(p.until) {
		return p.result
	}
	return nil
}

// visitSnapshots passes the series of one component, or of all, to visit.
func (m *localVolume) visitSnapshots(component string, visit func(component string, s volume.Snapshot)) {
	if m.cfg.Snapshots == nil {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for id, snapshot := range m.cfg.Snapshots(component) {
		visit(id, snapshot)
	}
}

// countFamilies returns this node's largest families. The requesting node has validated q.
func (m *localVolume) countFamilies(q volume.Query) (counts []volume.FamilyCount) {
	matchers, _ := selector.Parse(q.Selector)
	m.visitSnapshots(q.Component, func(_ string, s volume.Snapshot) {
		counts = append(counts, s.CountFamilies(matchers)...)
	})
	return counts
}

// countGroups returns the counts of the candidates in each of this node's snapshots.
func (m *localVolume) countGroups(q volume.Query, candidates []volume.Candidate) (counts [][]volume.GroupCount) {
	matchers, _ := selector.Parse(q.Selector)
	m.visitSnapshots(q.Component, func(component string, s volume.Snapshot) {
		counts = append(counts, s.CountGroups(component, matchers, candidates))
	})
	return counts
}
