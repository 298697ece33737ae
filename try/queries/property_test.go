package queries

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A generator writes queries that are mostly of the form that suits a rule, with random deviations.
type generator struct {
	*rand.Rand
	rule aggregation.Rule
}

func (g generator) pick(options ...string) string { return options[g.IntN(len(options))] }

// deviate returns usual, or sometimes one of the other options.
func (g generator) deviate(usual string, others ...string) string {
	if g.IntN(7) == 0 {
		return g.pick(others...)
	}
	return usual
}

func (g generator) writeQuery() string {
	metric := "g"
	operator := string(g.rule.Function)
	if isForCounters(g.rule.Function) {
		metric = g.pick("a_total", "h_bucket", "native")
		operator = "sum"
	}

	text := g.writeSource(metric)
	for range g.IntN(3) {
		text = fmt.Sprintf(g.deviate(g.pick("(%s)", "%s * 8", "0.5 * (%s)", "(%s) / (2 * 3)"),
			"-%s", "(%s) * -2", "(%s + 1)", "(%s > 0.1)", "abs(%s)", "(1 / (%s))", "((%s) ^ 2)", "(%s * g)", "(%s / 0)"), text)
	}
	if metric == "native" {
		text = fmt.Sprintf(g.deviate(g.pick("%s", "histogram_count(%s)", "histogram_sum(%s)"),
			"histogram_avg(%s)", "histogram_quantile(0.7, %s)", "histogram_fraction(0, 1, %s)"), text)
	}

	for range 1 + g.IntN(4)/3 {
		text = fmt.Sprintf("%s %s (%s)", g.deviate(operator, "sum", "min", "max", "avg", "count"), g.writeGrouping(), text)
	}

	top := "topk(1, %s)"
	if strings.Contains(text, "count ") { // counts are often equal, and topk breaks ties arbitrarily
		top = "topk(100, %s)"
	}
	return fmt.Sprintf(g.deviate("%s", "histogram_quantile(0.7, %s)", "(%s) > 0.123", top,
		"max_over_time((%s)[3m:1m])", "(%s) / on (job) group_left sum by (job) (g)", "absent(%s)"), text)
}

func (g generator) writeSource(metric string) string {
	matcher := g.deviate(g.pick("", `job="j0"`, `pod=~".*"`), `pod="p1"`, `instance!="i0"`, `path=~"/a|/b"`, `zone="z0"`)
	text := metric + "{" + matcher + "}"
	modifier := g.pick("", "", " offset 3m", " @ 1620")

	window := "[" + g.deviate(g.pick("4m1ms", "9m1ms"), "30s1ms", "5m1ms:1m") + "]" + modifier
	if metric == "g" {
		return g.deviate(text+modifier, "max_over_time("+text+window+")", "rate("+text+window+")")
	}
	rate := g.deviate(g.pick("rate", "increase"), "irate", "resets", "last_over_time") + "(" + text + window + ")"
	return g.deviate(rate, rate, text)
}

func (g generator) writeGrouping() string {
	without := "without (" + strings.Join(g.rule.Without, ", ") + ")"
	return g.deviate(g.pick("", "by (job)", "by (le, job)", without, without),
		"by (pod)", "by (instance)", "by (path, zone)", "without (pod)", "without (pod, zone)", "without (instance, pod, zone, path)")
}

// evaluate returns the numbers of each resulting series, or the error as the only key.
func evaluate(t *testing.T, engine *promql.Engine, data storage.Queryable, text string, at int) map[string][]float64 {
	q, err := engine.NewInstantQuery(t.Context(), data, nil, text, time.Unix(int64(at), 0))
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	defer q.Close()

	vector, err := q.Exec(t.Context()).Vector()
	if err != nil {
		return map[string][]float64{"error": nil}
	}

	result := map[string][]float64{}
	for _, s := range vector {
		numbers := []float64{s.F}
		if s.H != nil {
			numbers = append([]float64{s.H.Count, s.H.Sum}, s.H.PositiveBuckets...)
		}
		result[s.Metric.String()] = numbers
	}
	return result
}

func areClose(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(x, y float64) bool {
		areNaN := math.IsNaN(x) && math.IsNaN(y)
		return x == y || areNaN || math.Abs(x-y) <= 1e-4*min(math.Abs(x), math.Abs(y))
	})
}

func generateRule(t *testing.T, g generator, seed int) aggregation.Rule {
	functions := []aggregation.Function{"", "sum", "counter", "min", "", "max", "", "avg"}
	function := functions[seed%len(functions)]

	name := `__name__="g"`
	if isForCounters(function) {
		name = `__name__=~"a_total|h_bucket|native"`
	}
	rule := newRule(t, "{"+name+g.pick("", "", "", `,job="j0"`, `,pod=~"p[0-3]"`)+"}", function)
	rule.Without = strings.Fields(g.pick("instance pod zone", "pod instance", "path"))
	return rule
}

// A query that passes the check has the same result in Prometheus' engine before and after a change.
func TestSafeQueriesKeepTheirResults(t *testing.T) {
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Minute, EnableAtModifier: true})

	total, safeCount := 0, 0
	for seed := range testenv.Pick(40, 800) {
		g := generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0))}
		g.rule = generateRule(t, g, seed)
		raw := generateSeries(g.Rand)

		withoutZone := slices.Clone(raw)
		for i, s := range raw {
			withoutZone[i].labels = labels.NewBuilder(s.labels).Del("zone").Labels()
		}
		before := newStorage(raw)
		changes := []struct {
			effect Effect
			after  storage.Queryable
		}{
			{Aggregate(Aggregation{Rule: g.rule}), newStorage(aggregateSeries(raw, g.rule))},
			{ChangeLabels(Matching(nil), []string{"zone"}), newStorage(withoutZone)},
		}

		for range 100 {
			text := g.writeQuery()
			at := modelEnd - modelInterval*g.IntN(8)
			total++

			for i, c := range changes {
				verdict := newQuerySet(text).Check(c.effect).Verdict
				if !verdict.Passes() {
					continue
				}

				want, got := evaluate(t, engine, before, text, at), evaluate(t, engine, c.after, text, at)
				if _, fails := want["error"]; !fails && !maps.EqualFunc(want, got, areClose) {
					t.Fatalf("seed %d, change %d, %+v, at %d: %s is %s\nbefore %v\nafter  %v", seed, i, g.rule, at, text, verdict, want, got)
				}
				if i == 0 && verdict == Safe && len(want) > 0 {
					safeCount++
				}
			}
		}
	}

	t.Logf("%d of %d queries are safe and have a result", safeCount, total)
	if safeCount < total/4 || safeCount > total*3/4 {
		t.Errorf("%d of %d queries are safe; want between a quarter and three quarters", safeCount, total)
	}
}
