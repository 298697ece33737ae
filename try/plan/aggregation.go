package plan

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/rules"
)

// An Aggregation is a rule of prometheus.aggregate, with the interval and delay of its component.
type Aggregation struct {
	Match    string               `json:"match"`
	Without  []string             `json:"without"`
	Function aggregation.Function `json:"function,omitempty"`
	Preview  bool                 `json:"preview,omitempty"`
	Interval time.Duration        `json:"interval"`
	Delay    time.Duration        `json:"delay,omitempty"`

	canonical string // Match in a uniform layout; set by indexAggregations
}

func (c *Component) addAggregations(i Instance) {
	blocks := rules.Field(i.Arguments, "rule")
	if c.Kind != "prometheus.aggregate" || blocks.Kind() != reflect.Slice {
		return
	}

	for _, value := range blocks.Seq2() {
		block := value.Interface()
		c.Aggregations = append(c.Aggregations, Aggregation{
			Match:    readField[string](block, "match"),
			Without:  readField[[]string](block, "without"),
			Function: aggregation.Function(readField[string](block, "function")),
			Preview:  readField[bool](block, "preview"),
			Interval: readField[time.Duration](i.Arguments, "interval"),
			Delay:    readField[time.Duration](i.Arguments, "delay"),
		})
	}
}

// compile returns the rule. The component has validated its selector.
func (a Aggregation) compile() aggregation.Rule {
	match, _ := selector.Parse(a.Match)
	return aggregation.Rule{Match: match, Without: a.Without, Function: a.Function, Preview: a.Preview}
}

func (a Aggregation) findScope() queries.Matching { return queries.Matching(a.compile().Match) }

// takesSame reports whether two rules take the same series.
func (a Aggregation) takesSame(b Aggregation) bool {
	return a.Function == b.Function && a.canonical == b.canonical
}

func (a Aggregation) equals(b Aggregation) bool {
	hasSameLabels := slices.Equal(slices.Sorted(slices.Values(a.Without)), slices.Sorted(slices.Values(b.Without)))
	hasSameOutput := hasSameLabels && a.Preview == b.Preview && a.Interval == b.Interval
	return a.takesSame(b) && hasSameOutput && a.Delay == b.Delay
}

// A placedAggregation is a rule of the new configuration.
type placedAggregation struct {
	aggregation.Rule
	name     string
	interval time.Duration
	delay    time.Duration
	isNew    bool // it may take series that the running configuration does not aggregate so
}

// indexAggregations returns the rules of the new configuration by component.
func indexAggregations(before, after graph) map[string][]placedAggregation {
	// Hundreds of rules are compared with each other, so each is parsed only once.
	for _, g := range []graph{before, after} {
		for _, c := range g {
			for i, a := range c.Aggregations {
				c.Aggregations[i].canonical = a.compile().Match.String()
			}
		}
	}

	index := map[string][]placedAggregation{}
	for id, c := range after {
		for i, a := range c.Aggregations {
			index[id] = append(index[id], placedAggregation{
				Rule:     a.compile(),
				name:     nameRule(id, i),
				interval: a.Interval,
				delay:    a.Delay,
				isNew:    !isRunning(before, after, c, i),
			})
		}
	}
	return index
}

func nameRule(component string, index int) string {
	return fmt.Sprintf("%s, rule %d", component, index+1)
}

// isRunning reports whether the i-th rule of c is running already, in a component of any name, for
// the series of all components that forward to c.
func isRunning(before, after graph, c *Component, i int) bool {
	holders := slices.DeleteFunc(slices.Collect(maps.Keys(before)), func(id string) bool {
		return !containsRule(before[id].Aggregations, c.Aggregations[i], c.Aggregations[:i])
	})

	for source := range after {
		reachesHolder := func(holder string) bool { return before.reaches(source, holder) }
		isUpstream := source != c.ID && before[source] != nil && after.reaches(source, c.ID)
		if isUpstream && !slices.ContainsFunc(holders, reachesHolder) {
			return false
		}
	}
	return len(holders) > 0
}

// containsRule reports whether a running list has a rule, and leaves it at least the series that the
// earlier rules of the new list leave it.
func containsRule(running []Aggregation, rule Aggregation, earlier []Aggregation) bool {
	i := slices.IndexFunc(running, rule.equals)
	isGone := func(a Aggregation) bool {
		return !slices.ContainsFunc(earlier, a.takesSame) && a.findScope().Overlaps(rule.findScope())
	}
	return i >= 0 && !slices.ContainsFunc(running[:i], isGone)
}

// Reaches reports whether data flows from one component to another.
func (m Model) Reaches(from, to string) bool { return m.buildGraph().reaches(from, to) }

// reaches reports whether data flows from one component to another.
func (g graph) reaches(from, to string) bool {
	if from == to {
		return true
	}
	return g[from] != nil && slices.ContainsFunc(g[from].ForwardTo, func(next string) bool { return g.reaches(next, to) })
}

// noteSlowScrapes adds a note for each scrape that is less frequent than an aggregation that it feeds,
// unless its series show that no rule takes them.
func (p *Plan) noteSlowScrapes(samples []volume.Sample) {
	g := p.router.after
	ids := slices.Sorted(maps.Keys(g))
	for _, id := range ids {
		if len(g[id].Aggregations) == 0 {
			continue
		}

		interval := g[id].Aggregations[0].Interval
		for _, source := range ids {
			scrape := g[source].scrapeInterval
			if scrape > interval && g.reaches(source, id) && p.router.mayAggregate(id, source, samples) {
				p.addNote("%s has a scrape_interval of %s, but %s has an interval of %s, so aggregates of its series "+
					"are uneven. %s", source, model.Duration(scrape), id, model.Duration(interval), adviseInterval(scrape))
			}
		}
	}
}

// mayAggregate reports whether a rule of a component matches a series of a source, or none of these is known.
func (r router) mayAggregate(id, source string, samples []volume.Sample) bool {
	isSource := func(o seriesOrigin) bool { return o.after == source }

	hasSeries := false
	for _, s := range samples {
		for _, series := range s.Series {
			if !slices.ContainsFunc(r.listOrigins(series), isSource) {
				continue
			}
			if slices.ContainsFunc(r.aggregations[id], func(a placedAggregation) bool { return a.Match.Matches(series) }) {
				return true
			}
			hasSeries = true
		}
	}
	return !hasSeries
}

func adviseInterval(scrape time.Duration) string {
	if scrape > aggregation.MaxInterval {
		return "No interval is that long: scrape more often, or leave these series out of the rules."
	}
	return "Set interval to at least the scrape interval."
}

// findTaker returns the rule that takes a series, or nil. The type of its samples is not known, and
// assumed to be float.
func findTaker(list []placedAggregation, series telemetry.Labels) *placedAggregation {
	i := slices.IndexFunc(list, func(a placedAggregation) bool { return a.Takes(series, false) })
	if i < 0 {
		return nil
	}
	return &list[i]
}

// findReplacer returns the new rule whose aggregate would replace a series, or nil.
func (r router) findReplacer(writer string, series telemetry.Labels) *placedAggregation {
	if len(r.aggregations) == 0 {
		return nil
	}

	for _, paths := range r.listAlternatives(writer, series) {
		f := followAll(paths, series)
		if f.takenBy != nil && !f.takenBy.Preview && !f.arrivesRaw {
			return f.takenBy
		}
	}
	return nil
}

// selectNames returns the matchers of the metric name.
func selectNames(s selector.Selector) selector.Selector {
	return slices.DeleteFunc(slices.Clone(s), func(m *labels.Matcher) bool { return m.Name != model.MetricNameLabel })
}

// A previewList has the selector of metric names of each rule with preview.
type previewList []selector.Selector

func (g graph) listPreviews() (list previewList) {
	for _, c := range g {
		for _, a := range c.Aggregations {
			if a.Preview {
				list = append(list, selectNames(a.compile().Match))
			}
		}
	}
	return list
}

// mayWrite reports whether a series may be the output of one of the rules.
func (l previewList) mayWrite(series telemetry.Labels) bool {
	name, isPreview := strings.CutSuffix(series.Get(model.MetricNameLabel), aggregation.PreviewSuffix)
	if !isPreview {
		return false
	}

	input := labels.FromStrings(model.MetricNameLabel, name)
	return slices.ContainsFunc(l, func(s selector.Selector) bool { return s.Matches(input) })
}
