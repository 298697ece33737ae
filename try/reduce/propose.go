package reduce

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/queries"
)

// A Fleet describes the series to reduce.
type Fleet struct {
	Running  plan.State
	Selector selector.Selector
	Writer   string        // the ID of the sending component; empty: all
	Survey   volume.Survey // of the selected series of that writer

	// SurveySelected returns the Survey of the series that another selector selects.
	SurveySelected func(selector.Selector) (volume.Survey, error)

	// CountRemaining returns the number of series that remain after each removal.
	CountRemaining func([]volume.Removal) ([]int64, error)
}

// A Result has all rules for a fleet, including those of an earlier result that still pass.
type Result struct {
	Series int64  `json:"series"` // now
	After  int64  `json:"after"`  // without the series that return because of Conflicts or Lost
	Rules  []Rule `json:"rules"`  // the greatest saving first

	Repeated int64 `json:"repeated,omitempty"` // of Series, because several nodes have them; an estimate

	Conflicts []Conflict `json:"conflicts"`
	Blockers  []Blocker  `json:"blockers"`

	Writers []string `json:"writers"`
	Lost    []string `json:"lost,omitempty"` // running rules that Rules would replace, but that Propose did not write

	layout layout
}

// ResolvesConflicts reports whether the rules bring back series that an earlier result removes.
func (r Result) ResolvesConflicts() bool {
	return slices.ContainsFunc(r.Conflicts, func(c Conflict) bool { return c.IsResolved })
}

// Propose returns the rules for a fleet that leave the results of the queries unchanged.
func Propose(f Fleet, set *queries.Set) (Result, error) {
	l, err := newLayout(f)
	if err != nil {
		return Result{}, err
	}

	if err := restrictNameless(f, set); err != nil {
		return Result{}, err
	}

	p := proposer{Fleet: f, set: set, running: readRunning(f, l)}
	for _, label := range l.filterLabels {
		if slices.Contains(p.running.externalLabels, label) {
			return Result{}, fmt.Errorf("%w: the writer adds %s only after the rules", ErrSelector, label)
		}
	}
	p.metrics = p.listMetrics(l.filter)

	var candidates []Rule
	for _, name := range slices.Sorted(maps.Keys(p.metrics)) {
		if !p.running.mayRename(name) {
			candidates = append(candidates, p.metrics[name].chooseRules()...)
		}
	}
	if err := p.countAggregates(candidates); err != nil {
		return Result{}, err
	}

	rules := p.reconcile(candidates, "")
	rules = p.reconcile(p.removeSmall(rules), "")
	slices.SortStableFunc(rules, compareSavings)

	r := Result{
		Series:    f.Survey.Series,
		After:     f.Survey.Series - sumSavings(rules),
		Rules:     rules,
		Repeated:  f.Survey.Series - f.Survey.CountDistinct(),
		Conflicts: p.listConflicts(),
		Writers:   l.writers,
		Lost:      p.running.unreadable,
		layout:    l,
	}
	r.Blockers, err = p.listBlockers(rules, candidates)
	return r, err
}

func compareSavings(a, b Rule) int { return cmp.Compare(b.CountSaved(), a.CountSaved()) }

func sumSavings(rules []Rule) (saved int64) {
	for _, r := range rules {
		saved += r.CountSaved()
	}
	return saved
}

// A proposer makes the rules of single metrics work together.
type proposer struct {
	Fleet
	set     *queries.Set
	running running
	metrics map[string]*metric
}

// neededMetrics have readers that are in no dashboard.
var neededMetrics = []string{
	"divvy_balance_needed_nodes", // the autoscaler of the chart
	"process_start_time_seconds", // prometheus.aggregate, to recognise a restart
}

func isProtected(name string) bool {
	isPreview := strings.HasSuffix(name, aggregation.PreviewSuffix)
	isNeeded := aggregation.IsScrapeReport(name) || slices.Contains(neededMetrics, name)
	return isNeeded || isPreview || !plainText.MatchString(name)
}

// listMetrics returns the metrics that have series or a rule of an earlier result.
func (p *proposer) listMetrics(filter selector.Selector) map[string]*metric {
	names := slices.Collect(maps.Keys(p.Survey.Metrics))
	names = slices.AppendSeq(names, maps.Keys(p.running.own))

	metrics := map[string]*metric{}
	for _, name := range slices.DeleteFunc(names, isProtected) {
		metrics[name] = p.newMetric(name, filter)
	}
	return metrics
}

func (p *proposer) newMetric(name string, filter selector.Selector) *metric {
	m := &metric{name: name, filter: filter, running: p.running.own[name]}
	m.readers = p.set.Narrow(m.findScope())

	if surveyed := p.Survey.Metrics[name]; surveyed != nil {
		m.Metric = *surveyed
		m.scrapes = p.Running.ListScrapeIntervals(m.Jobs)
	} else if r, ok := m.running[Aggregate]; ok {
		// The rule outlasts a time without inputs, and its interval suited them.
		m.scrapes = []time.Duration{r.Interval}
	}

	if p.canAggregate(m) {
		m.removable = m.listRemovable(p.running.writerLabels)
	}
	return m
}

func (p *proposer) canAggregate(m *metric) bool {
	_, hasOwnRule := m.running[Aggregate]
	hasPreview := p.Survey.Metrics[m.name+aggregation.PreviewSuffix] != nil
	hasUsersRule := !hasOwnRule && (m.HasOutputs || hasPreview)

	_, hasQuantiles := m.Labels[model.QuantileLabel]

	// Samples with timestamps of their own, such as cAdvisor's, are uneven and often miss the delay.
	isIrregular := m.IsTimed || m.findShortestInterval() > aggregation.MaxInterval

	// An aggregate gets the external labels of the node that writes it, not those of its inputs.
	dependsOnNode := slices.ContainsFunc(p.running.externalLabels, m.Varies)
	return !hasUsersRule && !hasQuantiles && !isIrregular && !dependsOnNode
}

// checkTogether returns a result for each of the rules, and then for each running rule of the user.
func (p *proposer) checkTogether(rules []Rule) []queries.Result {
	var effects []queries.Effect
	for _, r := range rules {
		effects = append(effects, p.metrics[r.Metric].newEffect(r))
	}
	for _, r := range p.running.others {
		effects = append(effects, r.effect)
	}
	return p.set.CheckEach(effects...)
}

// reconcile returns the rules that pass together, with their results. The operands of a query must lag
// equally, so a rule that fails first gets commonInterval, and is then given up. That of
// the exempt metric stays even if it fails.
func (p *proposer) reconcile(rules []Rule, exempt string) []Rule {
	fails := func(r Rule) bool { return !r.Verdict.Passes() && r.Metric != exempt }
	rules = append([]Rule{}, rules...)
	for {
		isLengthened := false
		for i, result := range p.checkTogether(rules)[:len(rules)] {
			r := &rules[i]
			r.Result = result
			if fails(*r) && r.Interval < commonInterval {
				r.Interval = commonInterval
				isLengthened = true
			}
		}

		if isLengthened {
			continue
		}
		if !slices.ContainsFunc(rules, fails) {
			return rules
		}
		rules = slices.DeleteFunc(rules, fails)
	}
}

// countAggregates sets the numbers of series of the aggregations among the rules.
func (p *proposer) countAggregates(rules []Rule) error {
	var counted []*Rule
	var removals []volume.Removal
	for i, r := range rules {
		if r.Action == Aggregate && p.metrics[r.Metric].Series > 0 {
			counted = append(counted, &rules[i])
			removals = append(removals, volume.Removal{Metric: r.Metric}, volume.Removal{Metric: r.Metric, Without: r.Without})
		}
	}

	remaining, err := p.CountRemaining(removals)
	if err != nil {
		return err
	}

	// The counts include the buckets that are dropped first. All buckets of a histogram shrink alike.
	// Series that two nodes have must not look like a saving.
	for i, r := range counted {
		m := p.metrics[r.Metric]
		r.Series = m.chooseBuckets().After
		distinct := volume.CorrectCount(m.Series, remaining[2*i])
		r.After = min(remaining[2*i+1], distinct) * r.Series / distinct

		// The outputs of several tenants or runs differ only in labels that the count ignores.
		if m.HasOutputs && slices.Equal(r.Without, m.running[Aggregate].Without) {
			r.After = r.Series
		}
	}
	return nil
}

// removeSmall removes the new aggregations that save little, unless a query combines their metric with
// one that stays aggregated.
func (p *proposer) removeSmall(rules []Rule) []Rule {
	kept, small := partition(rules, func(r Rule) bool {
		_, isRunning := p.metrics[r.Metric].running[Aggregate]
		return r.Action != Aggregate || isRunning || volume.SavesEnough(r.Series, r.After)
	})

	for {
		var broken []queries.Finding
		for _, result := range p.checkTogether(kept)[:len(kept)] {
			broken = append(broken, result.Findings...)
		}

		var needed []Rule
		needed, small = partition(small, func(r Rule) bool {
			m := p.metrics[r.Metric]
			isBroken := func(f queries.Finding) bool { return containsQuery(broken, f) }
			return slices.ContainsFunc(m.check(m.newDrop()).Findings, isBroken)
		})
		if len(needed) == 0 {
			return kept
		}
		kept = append(kept, needed...)
	}
}

func partition(rules []Rule, isChosen func(Rule) bool) (chosen, rest []Rule) {
	for _, r := range rules {
		if isChosen(r) {
			chosen = append(chosen, r)
		} else {
			rest = append(rest, r)
		}
	}
	return chosen, rest
}

// containsQuery reports whether a list has a finding about the same query as f.
func containsQuery(list []queries.Finding, f queries.Finding) bool {
	return slices.ContainsFunc(list, func(other queries.Finding) bool {
		return other.File == f.File && other.Entry == f.Entry && other.Place == f.Place && other.Query == f.Query
	})
}
