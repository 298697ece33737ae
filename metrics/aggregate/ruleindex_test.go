package aggregate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

func TestTheIndexFindsTheFirstRuleThatTakesASeries(t *testing.T) {
	selectors := []string{
		`a`, `b{job="x"}`, `{job="y"}`, `{__name__=~"a|b"}`, `{__name__=~"a(|b)"}`, `{__name__=~"a.+"}`,
		`{__name__=~"(?i)A|C"}`, `{__name__!="a", job="x"}`, `{__name__!~"a|b", job="x"}`,
	}
	random := rand.New(rand.NewPCG(1, 2))

	for range 500 {
		var rules []aggregation.Rule
		for range 5 {
			rules = append(rules, newRule(selectors[random.IntN(len(selectors))], aggregation.Sum))
		}
		lset := labels.FromStrings("__name__", []string{"a", "b", "ab", "c"}[random.IntN(4)], "job", []string{"x", "y"}[random.IntN(2)])

		var want *aggregation.Rule
		if i := slices.IndexFunc(rules, func(r aggregation.Rule) bool { return r.Takes(lset, false) }); i >= 0 {
			want = &rules[i]
		}
		if got := newRuleList(rules).find(lset, plainFloats); got != want {
			t.Fatalf("%s has the rule %v of %v; want %v", lset, got, rules, want)
		}
	}
}

func buildNamedRules(prefix string) (rules []aggregation.Rule) {
	for i := range 300 {
		rules = append(rules, newRule(fmt.Sprintf(`{__name__=~"%s%d(_bucket|_sum|_count)"}`, prefix, i), aggregation.ByName))
	}
	return rules
}

func TestChainedComponentsKeepTheirIntervalsAndRuns(t *testing.T) {
	runFleet(t, func(t *testing.T, last *fleet) {
		fleets := []*fleet{last, newFleet(t), newFleet(t)}
		intervals := []time.Duration{time.Minute, 30 * time.Second, 10 * time.Second}

		for _, v := range []float64{0, 5, 12} {
			var next telemetry.Sink = last.out
			for i, f := range fleets {
				f.rules = buildNamedRules(fmt.Sprintf("m%d_", i))
				f.beforeRun = func(n *testNode) {
					n.Update(Settings{Rules: f.rules, Interval: intervals[i], Delay: testDelay, Next: next})
				}
				f.serve("a")
				next = f.start("a").Aggregator
			}

			for i := range fleets {
				last.add(fleets[2].nodes["a"], fmt.Sprintf("m%d_299_count/x", i), v)
			}
			last.wait(3 * time.Minute)
			for _, f := range slices.Backward(fleets) {
				f.nodes["a"].stop()
			}
		}

		for i, interval := range intervals {
			name := fmt.Sprintf("m%d_299_count", i)
			last.check(name, "run: 0 5 12")
			if got := last.query("count_over_time("+name+"[2m])", time.Now()); got != float64(2*time.Minute/interval) {
				t.Errorf("%s has %v samples in two minutes; want one every %s", name, got, interval)
			}
		}
	})
}

func BenchmarkFindAmong300Rules(b *testing.B) {
	rules := newRuleList(buildNamedRules("request_seconds"))
	lset := labels.FromStrings("__name__", "request_seconds999_count", "job", "shop", "pod", "a")
	for b.Loop() {
		rules.findAny(lset, plainFloats)
	}
}
