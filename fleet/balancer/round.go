package balancer

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// runRound polls all nodes, computes a plan, and applies it if that is allowed. It returns the new
// state and the time until the next round.
func (a *Adviser) runRound(ctx context.Context, history *roundHistory) (*balance.State, time.Duration) {
	now := time.Now() // with the monotonic reading, for the ages in history
	view := a.cfg.View.Load()
	history.updateNodes(view, now)
	obstacle, unsettled, wait := a.findObstacle(view, now)

	reports, advice, err := a.computePlan(ctx, history, unsettled, now)
	state := advice.State(now, a.cfg.Name)
	defer a.metrics.countPlan(&state)

	// With a node on each host, the number of nodes is not a choice, and their shares are small. A
	// larger target, such as an API server, is a problem only if its node is short of memory.
	if view.Locality(now) == owner.LocalityHost {
		state.OversizedTargets = slices.DeleteFunc(state.OversizedTargets, func(g balance.Heavy) bool { return !slices.Contains(state.Full, g.Node) })
	}

	if err != nil {
		state.Loads = []balance.Share{}
		state.Paused = cmp.Or(obstacle, err.Error())
		return &state, wait
	}

	if len(reports) == len(history.nodes) { // a partial total would be too low
		state.Room = a.alignRoom(computeRoom(reports), len(reports))
	}
	state.Paused = cmp.Or(obstacle, describeDisagreement(reports), describeUnfit(reports, advice.Busy, now), describeBacklog(reports))

	switch {
	case a.cfg.Mode != On || state.Paused != "":
	case advice.Worst <= balance.Trigger && len(advice.Moves) == 0:
		history.progress = progressTracker{}
	case len(advice.Moves) == 0:
	case !history.progress.allowPlan(now, advice.Worst):
		// Each move costs a handover, so plans that do not lower the highest load must not continue for ever.
		state.Paused = "the last plans did not help; the next one is made within an hour"
	default:
		state.Acts = true
		date := time.Now().Add(planLead).Truncate(time.Millisecond) // the precision of times on the wire
		a.cfg.Log.Info("moving targets to balance the load",
			"targets", state.Targets, "loans", len(advice.Moves), "busy", advice.Busy, "date", date)
		a.applyPlan(ctx, history.nodes, advice, date)
	}
	return &state, wait
}

// alignRoom replaces the number of nodes in room by the one that autoscalers are given, so that users
// see one figure. Nodes count as missing only if series do not fit.
func (a *Adviser) alignRoom(room balance.Room, nodes int) balance.Room {
	if a.cfg.Needed == nil {
		return room
	}

	room.Needed = cmp.Or(a.cfg.Needed(), room.Needed)
	if room.Missing > 0 {
		room.Missing = max(room.Needed-nodes, 0)
	}
	if room.Missing == 0 {
		room.Series = 0
	}
	return room
}

// computePlan polls the nodes for their loads and computes a plan. It requests their arcs, which
// are a hundred times larger, only if a node is overloaded or a zone overflows, and the last plan
// is out of date. The advice leaves the unsettled nodes out, and the reports include them.
func (a *Adviser) computePlan(
	ctx context.Context, history *roundHistory, unsettled []string, now time.Time,
) ([]loadReport, balance.Advice, error) {
	loads, err := a.pollLoads(ctx, history.nodes, unsettled, peerRequest{Want: wantLoad})
	settled := excludeNodes(loads, unsettled)
	advice := balance.Plan(toPlanNodes(settled))
	if err != nil {
		return loads, advice, err
	}

	if advice.Worst <= balance.Trigger && !hasOverflow(a.cfg.View.Load(), now) {
		return loads, advice, nil
	}
	if history.last.isValidFor(settled, now) {
		return loads, history.last.advice, nil
	}

	arcs, err := a.pollLoads(ctx, history.nodes, unsettled, peerRequest{Want: wantArcs, Date: history.changed})
	advice = balance.Plan(toPlanNodes(excludeNodes(arcs, unsettled)))

	// A plan that lacks the arcs of a node must not be reused for planBackoff.
	if err == nil && len(arcs) == len(loads) {
		history.last = lastPlan{now, settled, advice}
	}
	return arcs, advice, err
}

// hasOverflow reports whether a node holds a loan of another zone in which a node serves.
func hasOverflow(view owner.View, now time.Time) bool {
	if view.Locality(now) == owner.LocalityOff {
		return false
	}

	zones := map[string]string{}  // by node
	isServed := map[string]bool{} // by zone
	for _, m := range view.Members() {
		if m.Serves(now) {
			zones[m.Name] = m.Zone
			isServed[m.Zone] = m.Zone != ""
		}
	}

	return slices.ContainsFunc(view.Loans(), func(l owner.Loan) bool {
		return l.Counts(now) && isServed[l.Zone] && zones[l.Holder] != l.Zone
	})
}

// findObstacle returns the reason why no target may move, or "" and the nodes that a plan must
// leave out. wait is the time until the next round.
func (a *Adviser) findObstacle(view owner.View, now time.Time) (reason string, unsettled []string, wait time.Duration) {
	for _, p := range a.cfg.Peers() {
		if !p.Lends {
			reason = p.Name + " does not support loans: it runs other software"
			return reason, nil, a.cfg.Interval
		}
	}

	if !view.Admits(now) {
		return "too few nodes serve", nil, a.cfg.Interval
	}

	// The cost of a moved target is unknown until its new owner has scraped it. That node would look idle,
	// and get even more targets.
	since := now.Add(-a.SettleTime())
	unsettled, isTolerable := findUnsettled(view, now, since, now.Add(horizon))
	if dates := view.EffectiveTimes(since, now.Add(horizon)); len(dates) > 0 && !isTolerable {
		untilSettled := dates[len(dates)-1].Sub(since) + time.Second
		return "nodes or targets have just moved, or are about to", nil, min(a.cfg.Interval, untilSettled)
	}
	return "", unsettled, a.cfg.Interval
}

// computeSettleTime returns how long after a change the costs of targets are known, which is when
// the new owners have scraped 99 % of the series. So a small target with an interval of hours
// causes no delay.
func computeSettleTime(costs []status.Cost, minSettleTime time.Duration) time.Duration {
	series := map[time.Duration]int{} // by interval
	left := 0
	for _, c := range costs {
		if c.Shared && c.SamplesPerSecond > 0 {
			interval := time.Duration(math.Round(float64(c.Series)/c.SamplesPerSecond)) * time.Second
			series[interval] += c.Series
			left += c.Series
		}
	}

	negligible := left / 100
	for _, interval := range slices.Sorted(maps.Keys(series)) {
		left -= series[interval]
		if left <= negligible {
			// The last scrape starts within one interval, and needs some time to finish.
			return max(minSettleTime, interval+5*time.Second)
		}
	}
	return minSettleTime
}
