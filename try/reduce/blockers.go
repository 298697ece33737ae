package reduce

import (
	"cmp"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// A Blocker is a further saving that some queries prevent.
type Blocker struct {
	Saved    int64             `json:"saved"`
	Rules    []Rule            `json:"rules"` // with the same action; the findings are those of the first
	Findings []queries.Finding `json:"findings"`
}

// ListAcceptances returns the entries that allow the saving.
func (b Blocker) ListAcceptances() (list []queries.Acceptance) {
	for _, f := range b.Findings {
		list = append(list, queries.NewAcceptance(f, b.Rules[0].Without))
	}
	return list
}

const (
	maxBlockers      = 5  // and the findings of each; a user has to judge them one by one
	minBlockedSeries = 10 // fewer are not worth a query

	// maxSearchedMetrics limits the metrics whose blocked aggregations the nodes count.
	maxSearchedMetrics = 30
)

// listBlockers returns the further savings with the most series for each finding. rules were chosen from the
// candidates.
func (p *proposer) listBlockers(rules, candidates []Rule) ([]Blocker, error) {
	remaining := map[string]int64{}
	for name, m := range p.metrics {
		if !p.running.mayRename(name) {
			remaining[name] = m.Series
		}
	}
	for _, r := range rules {
		remaining[r.Metric] -= r.CountSaved()
	}

	blocked := p.listBlockedRules(rules, remaining)
	if err := p.countAggregates(blocked); err != nil {
		return nil, err
	}

	all := p.listMixtures(candidates)
	for _, r := range blocked {
		r.Series = remaining[r.Metric]
		if r.Action == Drop || volume.SavesEnough(r.Series, r.After) {
			all = addBlocked(all, r)
		}
	}
	return pickBlockers(all), nil
}

// listMixtures returns a blocker for each aggregation that a query combines with a raw metric. It includes
// the aggregations that were given up in turn.
func (p *proposer) listMixtures(candidates []Rule) (blockers []Blocker) {
	aggregations, _ := partition(candidates, func(r Rule) bool { return r.Action == Aggregate })
	passes := map[string]bool{}
	for _, r := range p.reconcile(aggregations, "") {
		passes[r.Metric] = true
	}

	_, givenUp := partition(aggregations, func(r Rule) bool { return passes[r.Metric] })
	slices.SortStableFunc(givenUp, compareSavings)
	for _, cause := range givenUp[:min(len(givenUp), maxSearchedMetrics)] {
		_, regained := partition(p.reconcile(aggregations, cause.Metric), func(r Rule) bool { return passes[r.Metric] })
		regained = slices.Concat(partition(regained, func(r Rule) bool { return r.Metric == cause.Metric }))

		isWorthwhile := slices.ContainsFunc(regained, func(r Rule) bool { return volume.SavesEnough(r.Series, r.After) })
		if isWorthwhile && hasFewFindings(regained[0]) {
			blockers = append(blockers, Blocker{Saved: sumSavings(regained), Rules: regained, Findings: regained[0].Findings})
		}
	}
	return blockers
}

func hasFewFindings(r Rule) bool { return len(r.Findings) > 0 && len(r.Findings) <= maxBlockers }

// listBlockedRules returns the rules with findings, for the metrics with the most remaining series first.
func (p *proposer) listBlockedRules(rules []Rule, remaining map[string]int64) (blocked []Rule) {
	names := slices.SortedFunc(maps.Keys(remaining), func(a, b string) int {
		return cmp.Or(cmp.Compare(remaining[b], remaining[a]), cmp.Compare(a, b))
	})

	for i, name := range names {
		if remaining[name] == 0 {
			break
		}

		m := p.metrics[name]
		drop := m.newDrop()
		drop.Result = m.check(drop)
		blocked = append(blocked, drop)

		if i < maxSearchedMetrics {
			blocked = append(blocked, p.checkWiderAggregations(m, rules)...)
		}
	}
	return slices.DeleteFunc(blocked, func(r Rule) bool { return len(r.Findings) == 0 })
}

// checkWiderAggregations returns aggregations of a metric, with their results beside the other rules.
func (p *proposer) checkWiderAggregations(m *metric, rules []Rule) []Rule {
	others, _ := partition(rules, func(r Rule) bool { return r.Action == Aggregate && r.Metric != m.name })

	wider := m.listWiderAggregations()
	for i, r := range wider {
		wider[i].Result = p.checkTogether(slices.Concat([]Rule{r}, others))[0]
	}
	return wider
}

// listWiderAggregations returns the rules that remove one more label than the queries allow, and the rule
// that removes all labels of pods. Those repeat each other, so removing one of them saves nothing.
func (m *metric) listWiderAggregations() (wider []Rule) {
	base := m.chooseAggregation()
	withoutPods := base
	for _, label := range m.removable {
		switch {
		case slices.Contains(base.Without, label):
		case volume.IdentifiesPod(label):
			withoutPods = withoutPods.withLabel(label)
		default:
			wider = append(wider, base.withLabel(label))
		}
	}

	if len(withoutPods.Without) > len(base.Without) {
		wider = append(wider, withoutPods)
	}
	return slices.DeleteFunc(wider, func(r Rule) bool { return len(m.check(r).Findings) > maxBlockers })
}

// containsQueries reports whether a list has a finding about each query of another.
func containsQueries(list, others []queries.Finding) bool {
	return !slices.ContainsFunc(others, func(f queries.Finding) bool { return !containsQuery(list, f) })
}

// addBlocked adds a rule to the blockers. Metrics that the same queries read share one.
func addBlocked(blockers []Blocker, r Rule) []Blocker {
	for i, b := range blockers {
		areDrops := r.Action == Drop && b.Rules[0].Action == Drop
		if areDrops && len(b.Findings) == len(r.Findings) && containsQueries(b.Findings, r.Findings) {
			blockers[i].Saved += r.CountSaved()
			blockers[i].Rules = append(b.Rules, r)
			return blockers
		}
	}
	return append(blockers, Blocker{Saved: r.CountSaved(), Rules: []Rule{r}, Findings: r.Findings})
}

// rate returns the series that the blocker saves for each finding. Those of an aggregation count twice,
// because its queries lose only some labels, and often remain useful.
func (b Blocker) rate() float64 {
	rate := float64(b.Saved) / float64(len(b.Findings))
	if b.Rules[0].Action == Aggregate {
		return 2 * rate
	}
	return rate
}

// pickBlockers returns the best blockers with few findings, which share no metric, so that their savings
// add up. It adds the largest of all, which may be the reason why nothing is saved.
func pickBlockers(all []Blocker) []Blocker {
	slices.SortStableFunc(all, func(a, b Blocker) int { return cmp.Compare(b.rate(), a.rate()) })

	picked := []Blocker{}
	isPicked := map[string]bool{}
	for _, b := range all {
		overlaps := slices.ContainsFunc(b.Rules, func(r Rule) bool { return isPicked[r.Metric] })
		isWorthwhile := b.Saved >= minBlockedSeries && len(b.Findings) <= maxBlockers
		if overlaps || !isWorthwhile || len(picked) == maxBlockers {
			continue
		}

		picked = append(picked, b)
		for _, r := range b.Rules {
			isPicked[r.Metric] = true
		}
	}

	bySaving := func(a, b Blocker) int { return cmp.Compare(b.Saved, a.Saved) }
	if len(all) > 0 {
		largest := slices.MinFunc(all, bySaving)
		if largest.Saved >= minBlockedSeries && !isPicked[largest.Rules[0].Metric] {
			picked = append(picked, largest)
		}
	}

	slices.SortStableFunc(picked, bySaving)
	return picked
}
