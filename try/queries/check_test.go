package queries

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

func newSet(t testing.TB, content string) *Set {
	t.Helper()
	f, err := decodeFile("f", strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	return linkFiles([]*File{f})
}

func newQuerySet(text string) *Set {
	return &Set{Files: []*File{{queries: []*query{parseQuery(text, position{isVariable: true})}}}}
}

func newRule(t testing.TB, match string, function aggregation.Function) aggregation.Rule {
	t.Helper()
	matchers, err := selector.Parse(match)
	if err != nil {
		t.Fatal(err)
	}
	return aggregation.Rule{Match: matchers, Without: []string{"instance", "pod"}, Function: function}
}

// summarise returns the verdict, and the first finding.
func summarise(r Result) string {
	if len(r.Findings) == 0 {
		return string(r.Verdict)
	}
	return string(r.Verdict) + ": " + r.Findings[0].String()
}

func newChecker(t *testing.T, e Effect) func(text, want string) {
	return func(text, want string) {
		t.Helper()
		if got := summarise(newQuerySet(text).Check(e)); !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestCounterMustPassRateAndSum(t *testing.T) {
	f := newChecker(t, Aggregate(Aggregation{Rule: newRule(t, `{__name__=~"a_total|h.*", job!="other"}`, "")}))

	f(`sum by (job) (rate(a_total{pod=~".*"}[5m] offset 1h)) > 1`, "safe")
	f(`sum without (pod, instance) (-increase(a_total[4m] @ end()) / (2*30))`, "safe")
	f(`max_over_time(sum(sum by (pod) (rate(a_total[5m])))[1h:])`, "safe")
	f(`histogram_quantile(0.9, sum by (le) (rate(h_bucket[5m])))`, "safe")
	f(`sum(histogram_count(rate(h[5m])))`, "safe")
	f(`b_total + a_total{job="other"} + {__name__=~"b.*"} + h{quantile="0.5"}`, "not used")

	f(`sum(rate(a_total{pod="x"}[5m]))`, "breaks: filters by pod")
	f(`sum by (pod) (rate(a_total[5m]))`, "breaks: groups by pod")
	f(`sum without (pod) (rate(a_total[5m]))`, "breaks: keeps instance")
	f(`rate(a_total[5m]) > 1`, "breaks: has a result for each instance")
	f(`sum(a_total)`, "breaks: reads the counter without rate")
	f(`sum(irate(a_total[5m]))`, "breaks: applies irate, which is not the same on aggregates; use rate")
	f(`sum(rate(a_total[1m]))`, "breaks: has a range of 1m, but four intervals are 4m")
	f(`sum(rate(a_total[5m:1m]))`, "breaks")
	f(`count(rate(a_total[5m]))`, "breaks: applies count")
	f(`absent_over_time(a_total[5m])`, "breaks: applies absent")
	f(`sum(rate(a_total[5m]) * on (pod) group_left b)`, "breaks: applies *")
	f(`sum(histogram_avg(rate(h[5m])))`, "breaks: applies histogram_avg")
	f(`count({job="a"})`, "breaks")
	f(`sum(rate({__name__=~"a_.*"}[5m]))`, "unknown: may select several metrics")
	f(`sum by (pod) (heap)`, "unknown: groups by pod, and the rule takes heap if it is a native histogram")

	f(`sum(rate(a_total[5m])) default 0`, "unknown: does not parse")
	f(`sum(rate(b_total[5m])) default 0`, "not used")
	f(`sum({__name__=~"a.+"}) default 0`, "unknown")
	f(`sum({job="a"}) default 0`, "unknown")
	f(`sum(${x}_total{}) default 0`, "unknown")
}

func TestQueryForOtherSeriesSuggestsNarrowerMatch(t *testing.T) {
	f := func(match, text, want string) {
		t.Helper()
		e := Aggregate(Aggregation{Rule: newRule(t, match, aggregation.ByName)})
		if _, got, _ := strings.Cut(summarise(newQuerySet(text).Check(e)), "; "); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f("a_total", `count({namespace="b"})`, `if the rule is not meant for namespace="b", narrow its match`)
	f("a_total", `a_total{job="b"}`, `if the rule is not meant for job="b", narrow its match`)
	f("a_total", `a_total{code="500"}`, "")
	f("a_total", `{pod="x"}`, "")
	f(`a_total{job="b"}`, `count({job="b"})`, "")
}

func TestVariablesMayStandForAnything(t *testing.T) {
	f := newChecker(t, Aggregate(Aggregation{Rule: newRule(t, `a_total{job="a"}`, "")}))

	f(`topk($n, sum(rate(a_total{job=~"${job:regex}", x="[[x]]"}[$__range] offset $o)))`, "safe")
	f(`sum(increase(a_total[${__range_s}s]) / $__range_s)`, "safe")
	f(`sum(rate(${prefix}_total[5m]))`, "safe")
	f(`${prefix}_bytes`, "not used")
	f(`sum(rate(a_total{pod=~"$pod"}[5m]))`, "breaks: filters by pod")
	f(`sum by ($group) (rate(a_total[5m]))`, "unknown: groups by a variable")
	f(`sum(rate(a_total{$filters}[5m]))`, "unknown: filters by a label that a variable names")
	f(`sum(rate(a_total{$label="x"}[5m]))`, "unknown: filters by a label")
	f(`sum(rate(a_total[$__interval]))`, "unknown: has a range of 15s with Grafana's default")
	f(`sum(rate(a_total[[[window]]]))`, "unknown: has a range")
	f(`$metric`, "unknown: has a variable in its metric name")
	f(`$function(rate(a_total[5m]))`, "unknown: does not parse")

	f(`label_values(a_total{job="$job", x="1"}, code)`, "safe")
	f(`label_values(a_total, pod)`, "breaks: lists the values of pod")
	f(`label_values(a_total, ${label})`, "unknown")
	f(`label_values(pod)`, "breaks")
	f(`label_values(job)`, "not used")
	f(`query_result(topk(5, a_total))`, "breaks")
}

func TestGaugeMustGoIntoTheRulesFunction(t *testing.T) {
	f := newChecker(t, Aggregate(Aggregation{Rule: newRule(t, `{job="a"}`, aggregation.Max)}))
	f(`max by (job) (g / 1024^2)`, "safe")
	f(`up + scrape_duration_seconds`, "not used")
	f(`max(g * -1)`, "breaks: applies a negative factor")
	f(`sum(g)`, "breaks: applies sum, but the rule applies max")
	f(`max(max_over_time(g[5m]))`, "breaks")

	f = newChecker(t, Aggregate(Aggregation{Rule: newRule(t, "g", aggregation.Avg)}))
	f(`avg without (pod, instance) (g)`, "safe")
	f(`avg by (job) (g)`, "breaks: would take an average of averages")

	earlier := []aggregation.Rule{newRule(t, `g{job="a"}`, aggregation.Min)}
	f = newChecker(t, Aggregate(Aggregation{Rule: newRule(t, "g", aggregation.Max), Earlier: earlier}))
	f(`min(g{job="a"})`, "not used")
	f(`min(g)`, "breaks")
}

func TestCheckAgreesWithRuleOnTakenSeries(t *testing.T) {
	byName := newRule(t, `{job="a"}`, aggregation.ByName)
	gauges := newRule(t, `{job="a"}`, aggregation.Max)

	for _, name := range []string{"s", "s_count", "h_bucket", "up", "scrape_series_added"} {
		for _, label := range []string{"le", "quantile"} {
			series := labels.FromStrings("__name__", name, "job", "a", label, "1")
			f := func(a Aggregation, isTaken bool) {
				t.Helper()
				got := newQuerySet(series.String()).Check(Aggregate(a)).Verdict
				if isTaken == (got == NotUsed) {
					t.Errorf("%s is %s with %+v, but Takes returns %t", series, got, a, isTaken)
				}
			}

			f(Aggregation{Rule: byName}, byName.Takes(series, false))
			f(Aggregation{Rule: gauges}, gauges.Takes(series, false))

			isLeftToGauges := !byName.Takes(series, false) && gauges.Takes(series, false)
			f(Aggregation{Rule: gauges, Earlier: []aggregation.Rule{byName}}, isLeftToGauges)
		}
	}
}

func TestChangedLabelMustBeAggregatedAway(t *testing.T) {
	f := newChecker(t, ChangeLabels(Matching(newRule(t, "g", "").Match), []string{"zone"}))
	f(`count by (job) (topk(3, deriv(g[1m]) > 1))`, "safe")
	f(`absent(g)`, "safe")
	f(`sum(g * on (pod) other)`, "safe")
	f(`sum(g * other)`, "breaks: matches series by zone")
	f(`sum by (z) (label_replace(g, "z", "$1", "zone", "(.*)"))`, "breaks: applies label_replace to zone")
	f(`topk(3, g)`, "breaks: has a result for each zone")
}

func TestFunctionComesFromQueriesThatAgree(t *testing.T) {
	f := func(text string, want aggregation.Function) {
		t.Helper()
		if got, _ := newQuerySet(text).FindFunction(Matching(newRule(t, "g", "").Match)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
	f(`max(g) / max by (a) (g) + sum(other)`, aggregation.Max)
	f(`sum(rate(g[5m]))`, aggregation.Counter)
	f(`max(g) / sum(g)`, aggregation.ByName)
	f(`count(g)`, aggregation.ByName)
}

func TestRegularExpressionsIntersect(t *testing.T) {
	f := func(a, b string, want bool) {
		t.Helper()
		if mayIntersect(a, b) != want || mayIntersect(b, a) != want {
			t.Errorf("%s and %s intersect: want %t", a, b, want)
		}
	}
	f(`http_.*`, `.*_total`, true)
	f(`http_.*`, `node_.*`, false)
	f(`(?i)HTTP_.+`, `http_[a-c]`, true)
	f(`a{2,3}`, `a|aaaa`, false)
	f(`^a$`, `a`, true)
	f(``, `.+`, false)
}

func TestRateOfTimedInputsIsUnknown(t *testing.T) {
	for isTimed, want := range map[bool]Verdict{false: Safe, true: Unknown} {
		rule := Aggregate(Aggregation{Rule: newRule(t, "c_total", ""), HasTimedInputs: isTimed})
		if got := newQuerySet("sum(rate(c_total[5m]))").Check(rule).Verdict; got != want {
			t.Errorf("timed is %t: the verdict is %s, want %s", isTimed, got, want)
		}
	}
}
