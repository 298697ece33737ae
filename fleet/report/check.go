package report

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/coverage"
)

const (
	// The check interval is a quarter of the shortest scrape interval, within these bounds. It is
	// also at least checkIntervalPerNode for each polled node, which limits the request rate.
	minCheckInterval     = time.Second
	maxCheckInterval     = 5 * time.Second
	checkIntervalPerNode = 50 * time.Millisecond
	minRecheckDelay      = 100 * time.Millisecond

	// minGracePeriod is the least time for which nodes may disagree without a fault, because a
	// change reaches them at different times.
	minGracePeriod = time.Second
)

// A brief holds the hashes of a node's targets, View and configuration. Peers poll it periodically
// to detect differences.
type brief struct {
	Digests []Digest `json:"digests"`
	View    string   `json:"view"`   // hash of the current and announced ownership
	Config  string   `json:"config"` // hash of the configuration

	Overview   *overview `json:"overview,omitempty"` // nil: the node runs an older build
	HasOutages bool      `json:"has_outages,omitempty"`
}

// buildBrief returns this node's brief.
func (r *Reporter) buildBrief() brief {
	b := brief{View: formatHash(r.cfg.View.Load().Digest(r.cfg.Now())), Overview: new(r.overview.Load()), HasOutages: !r.outages.isEmpty()}
	if r.cfg.Census == nil {
		b.Digests = r.loadSummary().digests()
	} else {
		for _, c := range r.cfg.Census() {
			if c.Count > 0 {
				b.Digests = append(b.Digests, censusDigest(c))
			}
		}
	}
	if r.markPartial(b.Digests); r.cfg.ConfigHash != nil {
		b.Config = r.cfg.ConfigHash()
	}
	return b
}

// A checkState is the state that checkFleet keeps between calls. Only Run uses it.
type checkState struct {
	last       time.Time // when the briefs were last compared; zero: never
	components map[string]*disagreement
	drift      driftTracker
	pairs      pairChecks
	changedAt  time.Time // when the View changed last
}

// A disagreement tracks a component whose targets or owners differ between nodes.
type disagreement struct {
	since       time.Time
	gracePeriod time.Duration // how long a difference may last without being reported
	compared    time.Time     // when Books were last compared; zero: never
	cost        time.Duration // duration of that comparison
	signature   string        // identifies the inputs of that comparison
	discarded   int           // outdated comparisons in a row
	judgement   coverage.Judgement
	faults      map[string]*faultState // by URL
}

// A faultState tracks the fault at one URL across comparisons.
type faultState struct {
	since   time.Time
	values  map[string][]string // values of the differing label, by node
	changes map[string]int      // how often the values have changed, by node
}

// isVolatile reports whether every node has changed the value repeatedly. A rollout changes it
// once.
func (s *faultState) isVolatile() bool {
	for node := range s.values {
		if s.changes[node] < 2 {
			return false
		}
	}
	return len(s.values) > 0
}

// A checkResult is the result of checkFleet.
type checkResult struct {
	at       time.Time
	coverage []Coverage
	silent   int // number of divvy nodes that did not respond
	drift    []Drift
	pairs    []PairCoverage
}

// Run periodically checks whether each target has one owner and whether all nodes run the same
// configuration, and records cluster events. It returns when ctx is done.
func (r *Reporter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { r.runRefreshLoop(ctx) })
	wg.Go(func() { r.shareOutages(ctx) })
	wg.Go(func() { r.followPeerLogs(ctx) })
	defer wg.Wait()
	w := checkState{components: map[string]*disagreement{}}
	var next time.Time // time of the next check
	for ctx.Err() == nil {
		view, changed := r.cfg.View.Get()
		nextChange := r.updateTimeline(view)
		if now := time.Now(); !now.Before(next) {
			if r.cfg.Describe != nil {
				if n, since := r.losses.sampleCounters(r.cfg.Now(), r.cfg.Describe); n > 0 {
					r.recordSkippedScrapes(n, since)
				}
			}
			result, delay := r.checkFleet(ctx, &w)
			r.lastCheck.Set(result)
			next = time.Now().Add(delay)
		}
		wait := time.Until(next)
		if !nextChange.IsZero() {
			wait = min(wait, nextChange.Sub(r.cfg.Now())+time.Millisecond)
		}
		select {
		case <-ctx.Done():
		case <-changed:
			w.changedAt = time.Now()
		case <-time.After(wait):
		}
	}
}

// runRefreshLoop polls the nodes whenever Problems has returned a stale result, until ctx is done.
func (r *Reporter) runRefreshLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.refresh:
			r.Fleet(ctx)
		}
	}
}

// updateTimeline records new cluster events. It returns the effective time of the next announced
// change, or zero if there is none.
func (r *Reporter) updateTimeline(view owner.View) (nextChange time.Time) {
	peers, now := r.listPeers(), r.cfg.Now()
	r.timeline.update(r.cfg.Self, peers, view, now, func() []owner.Spot { return r.locateShared(view, now) })
	for i := range peers {
		for _, d := range []time.Time{peers[i].From, peers[i].Until} {
			if d.After(now) && (nextChange.IsZero() || d.Before(nextChange)) {
				nextChange = d
			}
		}
	}
	if next := view.Dates(now, now.Add(time.Minute)); len(next) > 0 && (nextChange.IsZero() || next[0].Before(nextChange)) {
		nextChange = next[0]
	}
	return nextChange
}

// checkFleet compares the briefs of the nodes once. It returns the result and the time until the
// next check.
func (r *Reporter) checkFleet(ctx context.Context, w *checkState) (result checkResult, next time.Duration) {
	polled, pause := r.collectBriefs(ctx, time.Since(w.changedAt) < settleTime || hasChangeNearby(r.cfg.View.Load(), r.cfg.Now()))
	r.peersAreUp.Store(rulesOutOutages(polled.responses[1:]))
	now, view := r.cfg.Now(), r.cfg.View.Load()
	result = checkResult{at: now, coverage: []Coverage{}}
	for _, s := range polled.silent {
		if s.Reason != errForeign.Error() {
			result.silent++
		}
	}
	result.drift = w.drift.checkConfigs(now, polled.responses)
	digests := groupDigests(polled.responses, view, now)
	addPeaks(digests, r.overview.Load().Peaks)
	for id := range w.components {
		if digests[id] == nil {
			delete(w.components, id)
		}
	}
	result.pairs = r.checkPairs(ctx, &w.pairs, digests)
	delay, recheck := maxCheckInterval, maxCheckInterval
	for _, id := range slices.Sorted(maps.Keys(digests)) {
		c := digests[id]
		delay = min(delay, max(c.interval/4, minCheckInterval))
		covered, next := r.checkCoverage(ctx, w, c, now)
		if c.isPartial {
			covered.addPairs(result.pairs)
		}
		result.coverage = append(result.coverage, covered)
		if next > 0 {
			recheck = min(recheck, next)
		}
	}
	w.last = now
	delay = max(delay, pause, time.Duration(len(polled.responses))*checkIntervalPerNode)
	return result, min(untilNext(r.cfg.Now(), delay), max(recheck, minRecheckDelay))
}

// untilNext returns the time until the next multiple of every. Aligned polls from different nodes
// share one cached inventory.
func untilNext(now time.Time, every time.Duration) time.Duration {
	return every - time.Duration(now.UnixNano()%int64(every))
}

// componentDigests holds the digests that the serving nodes report for one component.
type componentDigests struct {
	component string
	view      owner.View
	clustered bool
	interval  time.Duration // the shortest of any node
	nodes     []nodeDigest  // by name
	peak      int           // see peakCount; 0: not known

	isPartial bool   // discovery is shared, so only pairs of nodes can be compared
	partner   string // the digests cover only this node's pair with this partner; "": all targets
}

// A nodeDigest is one node's digest of a component. The Digest is zero if the node has no targets.
type nodeDigest struct {
	node, view string
	Digest
}

// groupDigests groups the digests in the briefs by component. It omits nodes that do not serve,
// because they own no targets.
func groupDigests(polled []nodeResponse[brief], view owner.View, now time.Time) map[string]*componentDigests {
	serving := map[string]bool{}
	for _, m := range view.Members() {
		if !now.Before(m.From) && (m.Until.IsZero() || now.Before(m.Until)) {
			serving[m.Name] = true
		}
	}
	all := map[string]*componentDigests{}
	for _, s := range polled {
		for _, d := range s.value.Digests {
			c := all[d.Component]
			if c == nil {
				c = &componentDigests{component: d.Component, view: view}
				all[d.Component] = c
			}
			c.clustered, c.isPartial = c.clustered || d.Clustered, c.isPartial || d.IsPartial
			if c.interval == 0 || d.Interval > 0 && d.Interval < c.interval {
				c.interval = d.Interval
			}
		}
	}
	for _, s := range slices.SortedFunc(slices.Values(polled), func(a, b nodeResponse[brief]) int { return cmp.Compare(a.node, b.node) }) {
		if !serving[s.node] {
			continue
		}
		own := make(map[string]Digest, len(s.value.Digests))
		for _, d := range s.value.Digests {
			own[d.Component] = d
		}
		for id, c := range all {
			c.nodes = append(c.nodes, nodeDigest{node: s.node, view: s.value.View, Digest: own[id]})
		}
	}
	return all
}

// signature returns a string that changes whenever the inputs of a comparison change.
func (c *componentDigests) signature(now time.Time) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d", c.view.Size(now))
	for _, n := range c.nodes {
		fmt.Fprintf(&b, " %s=%s/%t/%s", n.node, n.Hash, n.Clustered, n.view)
	}
	return b.String()
}

// isConsistent reports whether all nodes have the same targets and the same View.
func (c *componentDigests) isConsistent() bool {
	for _, n := range c.nodes {
		first := &c.nodes[0]
		if !c.isPartial && (n.Hash != first.Hash || n.Clustered != first.Clustered) || n.view != first.view {
			return false
		}
	}
	return true
}

// countTargets returns the largest number of targets that a node has. With shared discovery, it
// returns the sum of the nodes' owned targets.
func (c *componentDigests) countTargets() int {
	most, owned := c.peak, 0
	for _, n := range c.nodes {
		most, owned = max(most, n.Count), owned+n.Owned
	}
	if c.isPartial && owned > 0 {
		return owned
	}
	return most
}

// disagreementStart estimates when the nodes started to disagree: at the latest change of targets,
// but not before the last check, at which they agreed.
func (c *componentDigests) disagreementStart(last, now time.Time) time.Time {
	start := last
	for _, n := range c.nodes {
		if n.Changed.After(start) {
			start = n.Changed
		}
	}
	if start.IsZero() || start.After(now) {
		return now
	}
	return start
}

// listMinorityNodes returns the nodes whose targets differ from the majority's, or all nodes if
// there is no majority.
func (c *componentDigests) listMinorityNodes() (nodes []string) {
	count := map[string]int{}
	for _, n := range c.nodes {
		count[n.Hash]++
	}
	if len(count) < 2 {
		return nil
	}
	for _, n := range c.nodes {
		if 2*count[n.Hash] <= len(c.nodes) {
			nodes = append(nodes, n.node)
		}
	}
	return nodes
}

// checkCoverage returns the coverage of one component, and the delay after which more faults may
// become reportable. The delay is 0 if only a change can affect the result.
func (r *Reporter) checkCoverage(ctx context.Context, w *checkState, c *componentDigests, now time.Time) (out Coverage, delay time.Duration) {
	out = Coverage{Component: c.component, Clustered: c.clustered, Targets: c.countTargets(), Disagree: []string{}, Faults: []Fault{}}
	tolerance := max(c.interval, minGracePeriod)
	if !c.clustered {
		delete(w.components, c.component)
		return out, 0
	}
	if since, isUnowned := unownedSince(c.view, now); isUnowned {
		delete(w.components, c.component)
		if now.Sub(since) >= tolerance {
			out.Unowned = out.Targets
		}
		return out, tolerance - now.Sub(since)
	}
	if c.isPartial || c.isConsistent() {
		delete(w.components, c.component)
		return out, 0
	}
	d := w.components[c.component]
	if d == nil {
		d = &disagreement{since: c.disagreementStart(w.last, now), faults: map[string]*faultState{}}
		w.components[c.component] = d
	}
	d.gracePeriod = tolerance
	if signature := c.signature(now); signature != d.signature && d.isComparisonDue(now) {
		switch result, ok := r.compareTargets(ctx, c); {
		case result.isOutdated && d.discarded < maxDiscarded:
			d.discarded++
		case ok:
			d.recordComparison(result.Judgement, signature, now)
			d.cost, d.discarded = r.cfg.Now().Sub(now), 0
		}
	}
	d.reportFaults(&out, c, now)
	return out, d.untilNextReport(now)
}

// maxDiscarded limits the outdated comparisons that are ignored in a row. They lack labels, so they
// would reset the age of every fault.
const maxDiscarded = 3

// compareBackoffFactor is the least time between comparisons, as a multiple of their duration.
// Targets that change constantly must not keep nodes busy.
const compareBackoffFactor = 10

// isComparisonDue reports whether Books may be compared now.
func (d *disagreement) isComparisonDue(now time.Time) bool {
	return now.Sub(d.since) >= d.gracePeriod/2 && (d.compared.IsZero() || now.Sub(d.compared) >= compareBackoffFactor*d.cost)
}

// unownedSince returns when the cluster lost its last owner, or false if targets have owners.
func unownedSince(view owner.View, now time.Time) (since time.Time, isUnowned bool) {
	if view.Size(now) > 0 && view.Admits(now) {
		return time.Time{}, false
	}
	since, _ = view.Below(now)
	return since, true
}

// recordComparison stores the result of a comparison and updates the state of each fault.
func (d *disagreement) recordComparison(j coverage.Judgement, signature string, now time.Time) {
	since := now
	if half := now.Add(-d.gracePeriod / 2); d.compared.IsZero() {
		since = d.since
		if since.Before(half) {
			since = half // the current faults may be newer than the disagreement
		}
	}
	faults := make(map[string]*faultState, len(j.Places))
	for i := range j.Places {
		faults[j.Places[i].URL] = d.faults[j.Places[i].URL].afterComparison(&j.Places[i], since)
	}
	d.judgement, d.signature, d.compared, d.faults = j, signature, now, faults
}

// afterComparison returns the state of the fault at p after another comparison. s is the previous
// state, or nil for a new fault.
func (s *faultState) afterComparison(p *coverage.Place, since time.Time) *faultState {
	if s == nil {
		return &faultState{since: since, values: p.Values, changes: map[string]int{}}
	}
	for node, values := range p.Values {
		if before := s.values[node]; len(before) > 0 && len(values) > 0 && !slices.Equal(before, values) {
			s.changes[node]++
		}
	}
	return &faultState{since: s.since, values: p.Values, changes: s.changes}
}

// untilNextReport returns the time until the first comparison is due or the next fault outlasts the
// grace period. It returns 0 if all faults are already reported.
func (d *disagreement) untilNextReport(now time.Time) time.Duration {
	if d.compared.IsZero() {
		return max(d.since.Add(d.gracePeriod/2).Sub(now), time.Millisecond)
	}
	var next time.Duration
	for _, s := range d.faults {
		if left := s.since.Add(d.gracePeriod).Sub(now); left > 0 && (next == 0 || left < next) {
			next = left
		}
	}
	return next
}

// maxFaults limits the length of Coverage.Faults.
const maxFaults = 100

// reportFaults adds the faults that have outlasted the grace period to out.
func (d *disagreement) reportFaults(out *Coverage, c *componentDigests, now time.Time) {
	if d.compared.IsZero() || now.Sub(d.since) < d.gracePeriod {
		return
	}
	j := &d.judgement
	out.Since, out.Targets = d.since, max(j.Targets, out.Targets)
	out.Disagree = nonNil(c.listMinorityNodes())
	out.Unowned, out.Multiple = j.Unowned, j.Multiple
	var active, latent []Fault
	for i := range j.Places {
		p := &j.Places[i]
		s := d.faults[p.URL]
		if now.Sub(s.since) < d.gracePeriod {
			out.Unowned -= p.Unowned
			out.Multiple -= p.Multiple
			continue
		}
		p.ByURL = c.view.UsesFetchKeys(now)
		if p.Unowned+p.Multiple > 0 {
			active = append(active, newFault(p, s.isVolatile()))
		} else {
			latent = append(latent, newFault(p, s.isVolatile()))
		}
	}
	all := append(active, latent...)
	out.Faults = nonNil(all[:min(len(all), maxFaults)])
}
