package reduce

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// A metric chooses the rules for one name, apart from their interplay with the rules for other names.
type metric struct {
	volume.Metric // zero if only a running rule names it

	name    string
	filter  selector.Selector
	readers *queries.Set

	running   map[Action]Rule // of an earlier result
	scrapes   []time.Duration // see plan.Model.ListScrapeIntervals
	removable []string        // the labels that a rule may remove if the queries allow it
}

func (m *metric) findScope() queries.Scope {
	return queries.Matching(m.newDrop().selectSeries(m.filter))
}

func (m *metric) newEffect(r Rule) queries.Effect {
	match := r.selectSeries(m.filter)
	if r.Action != Aggregate {
		return queries.Drop(queries.Matching(match))
	}

	return queries.Aggregate(queries.Aggregation{
		Match:           match,
		Without:         r.Without,
		Function:        r.Function,
		Interval:        r.Interval,
		ScrapeIntervals: m.scrapes,
		IsGenerated:     true,
	})
}

func (m *metric) check(r Rule) queries.Result { return m.readers.CheckAlone(m.newEffect(r)) }

func (m *metric) allows(r Rule) bool { return m.check(r).Verdict.Passes() }

func (m *metric) newDrop() Rule { return Rule{Metric: m.name, Action: Drop, Series: m.Series} }

// chooseRules returns the rules that the queries allow. An aggregation lacks its numbers of series.
func (m *metric) chooseRules() (rules []Rule) {
	if drop := m.newDrop(); m.allows(drop) {
		return []Rule{drop}
	}

	if r := m.chooseBuckets(); len(r.Buckets) > 0 {
		rules = append(rules, r)
	}
	if r := m.chooseAggregation(); len(r.Without) > 0 {
		rules = append(rules, r)
	}
	return rules
}

// chooseBuckets returns the rule that drops the unused buckets. +Inf stays, because a histogram is
// invalid without it.
func (m *metric) chooseBuckets() Rule {
	bounds := slices.Concat(slices.Collect(maps.Keys(m.Buckets)), m.running[DropBuckets].Buckets)
	slices.Sort(bounds)

	r := Rule{Metric: m.name, Action: DropBuckets, Series: m.Series, After: m.Series}
	for _, bound := range slices.Compact(bounds) {
		single := Rule{Metric: m.name, Action: DropBuckets, Buckets: []string{bound}}
		if bound != "+Inf" && plainText.MatchString(bound) && m.allows(single) {
			r.Buckets = append(r.Buckets, bound)
			r.After -= m.Buckets[bound]
		}
	}
	return r
}

// chooseAggregation returns the rule that removes the most labels, which may be none. It has the shortest
// interval, at which rates are exact. A longer one changes those of rare events by tens of percent.
func (m *metric) chooseAggregation() (best Rule) {
	for i, function := range m.listFunctions() {
		r := Rule{Metric: m.name, Action: Aggregate, Function: function, Interval: m.findShortestInterval()}
		for _, label := range m.removable {
			if wider := r.withLabel(label); m.allows(wider) {
				r = wider
			}
		}

		if i == 0 || len(r.Without) > len(best.Without) {
			best = r
		}
	}
	return best
}

// listFunctions returns the functions to try, the most likely first. The queries decide, not the name: a
// query that sums a gauge named _total needs sum. avg is left out, because an average of averages differs.
func (m *metric) listFunctions() []aggregation.Function {
	ofGauges := []aggregation.Function{aggregation.Sum, aggregation.Max, aggregation.Min}
	ofCounters := []aggregation.Function{aggregation.Counter}

	// A rule without a function would let a declared gauge pass. Its aggregates no longer show that type.
	needsFunction := m.IsGauge || m.running[Aggregate].Function == aggregation.Counter
	if aggregation.HasCounterSuffix(m.name) && !needsFunction {
		ofCounters[0] = aggregation.ByName
	}

	agreed, _ := m.readers.FindFunction(m.findScope())
	switch {
	case slices.Contains(ofGauges, agreed):
		return []aggregation.Function{agreed}
	case agreed == aggregation.Counter || aggregation.HasCounterSuffix(m.name):
		return slices.Concat(ofCounters, ofGauges)
	}
	return slices.Concat(ofGauges, ofCounters)
}

// commonInterval is a multiple of the usual scrape intervals.
const commonInterval = time.Minute

// findShortestInterval returns the shortest interval in which each input has a sample. Senders are
// assumed to push once a minute, the default of Prometheus and OpenTelemetry.
func (m *metric) findShortestInterval() time.Duration {
	if len(m.scrapes) == 0 {
		return commonInterval
	}

	shortest := aggregation.MinInterval
	for _, scrape := range m.scrapes {
		shortest = max(shortest, cmp.Or(scrape, commonInterval))
	}
	return shortest
}

// receiverLabels are those by which receivers usually recognise the replicas of a Prometheus. Without them,
// the samples of a pair would count twice.
var receiverLabels = []string{"cluster", "prometheus", "prometheus_replica", "replica"}

// listRemovable returns the labels that a rule may remove. The first one that it removes will name the run,
// so those of the running rule lead, and then instance.
//
// A label with one value stays. It costs no series, and may distinguish this fleet from another.
func (m *metric) listRemovable(neededByWriters []string) []string {
	removable := slices.Clone(m.running[Aggregate].Without)
	for _, label := range slices.Concat([]string{model.InstanceLabel}, slices.Sorted(maps.Keys(m.Labels))) {
		isReserved := strings.HasPrefix(label, model.ReservedLabelPrefix) || slices.Contains(receiverLabels, label)
		isUsable := plainText.MatchString(label) && !isReserved && !slices.Contains(neededByWriters, label)
		if isUsable && m.Varies(label) && !slices.Contains(removable, label) {
			removable = append(removable, label)
		}
	}
	return removable
}
