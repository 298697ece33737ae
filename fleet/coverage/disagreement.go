package coverage

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
)

// A coverageTracker follows the disagreements within one group of nodes: the fleet, or a pair.
type coverageTracker struct {
	comparer *targetComparer

	isSample   bool      // the briefs are those of a few nodes, and another node compares the targets
	last       time.Time // when the briefs were last compared; zero: never
	idleSince  time.Time // the first of the latest checks at which no node has served; zero: one serves
	components map[string]*disagreement
}

func newCoverageTracker(comparer *targetComparer) coverageTracker {
	return coverageTracker{comparer: comparer, components: map[string]*disagreement{}}
}

// dropVanished removes the disagreements about components that are not in digests.
func (t *coverageTracker) dropVanished(digests map[string]*componentDigests) {
	maps.DeleteFunc(t.components, func(id string, _ *disagreement) bool { return digests[id] == nil })
}

// startGracePeriod is how long a cluster may have no serving node without a fault. A normal start takes less.
const startGracePeriod = 5 * time.Second

// observeView records since when no node serves or has announced that it will.
func (t *coverageTracker) observeView(view owner.View, now time.Time) {
	isActive := func(m owner.Member) bool { return m.Until.IsZero() || now.Before(m.Until) }
	switch {
	case slices.ContainsFunc(view.Members(), isActive):
		t.idleSince = time.Time{}
	case t.idleSince.IsZero() || now.Before(t.idleSince):
		t.idleSince = now
	}
}

// A disagreement tracks a component whose targets or owners differ between nodes.
type disagreement struct {
	since       time.Time
	gracePeriod time.Duration // how long a difference may last without being reported
	compared    time.Time     // when owner tables were last compared; zero: never
	cost        time.Duration // duration of that comparison
	signature   string        // identifies the inputs of that comparison
	discarded   int           // outdated comparisons in a row
	judgement   judgement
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

// checkCoverage returns the coverage of one component, and the delay after which more faults may
// become reportable. The delay is 0 if only a change can affect the result.
func (t *coverageTracker) checkCoverage(ctx context.Context, c *componentDigests, now time.Time) (fleet.Coverage, time.Duration) {
	out := fleet.Coverage{
		Component: c.component,
		Clustered: c.clustered,
		Targets:   c.countTargets(),
		Disagree:  []string{},
		Faults:    []fleet.Fault{},
	}
	if !c.clustered {
		delete(t.components, c.component)
		return out, 0
	}

	if !t.idleSince.IsZero() {
		delete(t.components, c.component)
		out.Targets = c.listed
		if now.Sub(t.idleSince) >= startGracePeriod {
			out.Unowned = out.Targets
		}
		return out, minCheckInterval
	}

	gracePeriod := max(c.interval, minGracePeriod)
	if since, isUnowned := unownedSince(c.view, now); isUnowned {
		delete(t.components, c.component)
		if now.Sub(since) >= gracePeriod {
			out.Unowned = out.Targets
		}
		return out, gracePeriod - now.Sub(since)
	}

	// Partial lists differ by design; a pairChecker compares them.
	if c.isPartial || t.isSample || c.isConsistent() {
		delete(t.components, c.component)
		return out, 0
	}

	d := t.components[c.component]
	if d == nil {
		d = &disagreement{since: c.disagreementStart(t.last, now), faults: map[string]*faultState{}}
		t.components[c.component] = d
	}
	d.gracePeriod = gracePeriod

	d.maybeCompare(ctx, t.comparer, c, now)
	d.reportFaults(&out, c, now)
	return out, d.untilNextReport(now)
}

// maybeCompare compares the targets of the nodes if their digests have changed and a comparison is
// due.
func (d *disagreement) maybeCompare(ctx context.Context, comparer *targetComparer, c *componentDigests, now time.Time) {
	signature := c.signature(now)
	if signature == d.signature || !d.isComparisonDue(now) {
		return
	}

	result, ok := comparer.compareTargets(ctx, c)
	switch {
	case result.isOutdated && d.discarded < maxDiscarded:
		d.discarded++
	case ok:
		d.recordComparison(result.judgement, signature, now)
		d.cost = comparer.cfg.Now().Sub(now)
		d.discarded = 0
	}
}

// maxDiscarded limits the outdated comparisons that are ignored in a row. They lack labels, so they
// would reset the age of every fault.
const maxDiscarded = 3

// compareBackoffFactor is the least time between comparisons, as a multiple of their duration.
// Targets that change constantly must not keep nodes busy.
const compareBackoffFactor = 10

// isComparisonDue reports whether owner tables may be compared now.
func (d *disagreement) isComparisonDue(now time.Time) bool {
	hasLasted := now.Sub(d.since) >= d.gracePeriod/2
	isBackingOff := !d.compared.IsZero() && now.Sub(d.compared) < compareBackoffFactor*d.cost
	return hasLasted && !isBackingOff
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
func (d *disagreement) recordComparison(j judgement, signature string, now time.Time) {
	since := now
	if d.compared.IsZero() {
		since = d.since
		if half := now.Add(-d.gracePeriod / 2); since.Before(half) {
			since = half // the current faults may be newer than the disagreement
		}
	}

	faults := make(map[string]*faultState, len(j.Places))
	for i := range j.Places {
		p := &j.Places[i]
		faults[p.URL] = d.faults[p.URL].afterComparison(p, since)
	}

	d.judgement = j
	d.signature = signature
	d.compared = now
	d.faults = faults
}

// afterComparison returns the state of the fault at p after another comparison. s is the previous
// state, or nil for a new fault.
func (s *faultState) afterComparison(p *place, since time.Time) *faultState {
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
// grace period. It returns 0 if all faults are already reported, or if the first comparison has failed.
func (d *disagreement) untilNextReport(now time.Time) time.Duration {
	if d.compared.IsZero() {
		return max(d.since.Add(d.gracePeriod/2).Sub(now), 0)
	}

	var next time.Duration
	for _, s := range d.faults {
		left := s.since.Add(d.gracePeriod).Sub(now)
		isEarlier := next == 0 || left < next
		if left > 0 && isEarlier {
			next = left
		}
	}
	return next
}

// maxFaults limits the length of Coverage.Faults.
const maxFaults = 100

// reportFaults adds the faults that have outlasted the grace period to out.
func (d *disagreement) reportFaults(out *fleet.Coverage, c *componentDigests, now time.Time) {
	if d.compared.IsZero() || now.Sub(d.since) < d.gracePeriod {
		return
	}

	j := &d.judgement
	out.Since = d.since
	out.Targets = max(j.Targets, out.Targets)
	out.Disagree = fleet.NonNil(c.listMinorityNodes())
	out.Unowned = j.Unowned
	out.Multiple = j.Multiple

	var active, latent []fleet.Fault
	for i := range j.Places {
		p := &j.Places[i]
		s := d.faults[p.URL]
		if now.Sub(s.since) < d.gracePeriod {
			out.Unowned -= p.Unowned
			out.Multiple -= p.Multiple
			continue
		}

		p.ByURL = c.view.UsesFetchKeys(now)
		fault := newFault(p, s.isVolatile())
		fault.Since = s.since
		if p.Unowned+p.Multiple > 0 {
			active = append(active, fault)
		} else {
			latent = append(latent, fault)
		}
	}

	all := append(active, latent...)
	out.Faults = fleet.NonNil(all[:min(len(all), maxFaults)])
}
