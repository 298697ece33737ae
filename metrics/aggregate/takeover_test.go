package aggregate

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

func TestApplyingAPreviewLeavesNoGap(t *testing.T) {
	checkTakeover(t, func(f *fleet) {
		f.rules[0].Preview = true
		f.rules[1].Preview = true
	})
}

func TestCounterIsNeverAbsentWithALongDelay(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		settings := Settings{Rules: f.rules, Interval: 2 * time.Second, Delay: 15 * time.Second, Next: f.out}
		f.rules = nil
		a := f.startAlone()

		for i := range 40 {
			if i == 10 {
				a.Update(settings)
			}
			f.add(a, "c_total/x", float64(i))
			f.wait(settings.Interval)
			if f.query("group(c_total)", time.Now()) != 1 {
				t.Errorf("the counter is absent in step %d", i)
			}
		}
	})
}

func TestAddingARuleLeavesNoGap(t *testing.T) {
	checkTakeover(t, func(f *fleet) { f.rules = nil })
}

// Five pods on two nodes are scraped every 15 seconds. The queries run at once, like those of alerts.
func checkTakeover(t *testing.T, setFormerRules func(*fleet)) {
	const pods, step = 5, 3 * time.Second

	f := func(interval time.Duration, reloads [2]int, minRate, maxRate float64) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			applied := slices.Clone(f.rules)
			setFormerRules(f)

			// The bounds depend on the phases of the pods. With this delay, one is scraped exactly at the cut.
			const delay = 15*time.Second - time.Millisecond
			settings := Settings{Rules: f.rules, Interval: interval, Delay: delay, Next: f.out}
			f.beforeRun = func(n *testNode) { n.Update(settings) }
			f.serve("a", "b")
			nodes := []*testNode{f.start("a"), f.start("b")}
			settings.Rules = applied

			const warmUp, steps = 110, 300
			var rates []float64
			for i := range steps {
				for node, at := range reloads {
					if i == warmUp+at {
						nodes[node].Update(settings)
					}
				}

				pod := i % pods
				f.add(nodes[pod%2], fmt.Sprint("g/", pod), 10)
				f.add(nodes[pod%2], fmt.Sprint("c_total/", pod), float64(i/pods))
				f.wait(step)
				if i < warmUp {
					continue
				}

				if sum := f.query("sum(g)", time.Now()); sum != 10*pods {
					t.Errorf("the sum of the gauge is %v in step %d", sum, i)
				}
				if f.query("group(c_total)", time.Now()) != 1 {
					t.Errorf("the counter is absent in step %d", i)
				}
				rates = append(rates, f.query("sum(rate(c_total[5m]))", time.Now())*step.Seconds())
			}

			lowest, highest := slices.Min(rates), slices.Max(rates)
			t.Logf("with the interval %s, the rate is %.3f to %.3f of the real one", interval, lowest, highest)
			if lowest < minRate || highest > maxRate {
				t.Errorf("want %v to %v", minRate, maxRate)
			}

			f.wait(2 * time.Minute)
			if got := f.query("sum(last_over_time(c_total[1h]))", time.Now()); got != steps-pods {
				t.Errorf("the raw series and the output have counted %v; want %d", got, steps-pods)
			}
			if raw := f.query(`count(count_over_time(g{pod=~"."}[7m]) or c_total{pod=~"."})`, time.Now()); raw > 0 {
				t.Errorf("%v raw series continue", raw)
			}
		})
	}

	f(time.Minute, [2]int{0, 0}, 0.8, 1.01)
	f(15*time.Second, [2]int{2, 3}, 0.89, 1.01)

	// The output grows faster after the second reload, and rate extrapolates that to the start of its range.
	f(time.Minute, [2]int{7, 33}, 0.8, 1.06)
}

// The interval is shorter than the time for which the shards of a new component wait.
func TestInsertingTheComponentNodeByNodeLeavesNoGap(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		f.beforeRun = func(n *testNode) {
			n.Update(Settings{Rules: f.rules, Interval: 2 * time.Second, Delay: time.Second, Next: f.out})
			n.NoteInserted()
		}
		f.serve("a", "b")
		f.lacking["b"] = true
		a := f.start("a")

		for i := range 30 {
			if i == 3 {
				f.start("b")
				f.mu.Lock()
				clear(f.lacking)
				f.mu.Unlock()
			}

			f.add(a, "g/x", 10)
			f.wait(time.Second)
			if sum := f.query("sum(g)", time.Now()); sum != 10 {
				t.Errorf("the sum is %v in step %d", sum, i)
			}
		}

		f.addEach(a, "g/later", 5)
		f.check("g", "aggregated: 10 15; x: 10 stale")
	})
}

func TestRawSeriesEndIfTheirTargetMovesToANewNodeDuringATakeover(t *testing.T) {
	runFleet(t, func(t *testing.T, f *fleet) {
		const page = "g 10;c_total 1;temperature 20"
		a := f.startAlone()
		a.Update(f.settings())
		x := f.discover(a)
		x.scrape(page)
		a.Update(f.settings(f.rules...))
		x.scrape(page)

		x.moveTo(f.start("b"))
		f.serve("a", "b")
		x.scrape(page, page, page, page)

		f.check("g", "aggregated: 10; x: 10 stale")
		f.check("c_total", "run: 0; x: 1 stale")
		f.check("temperature", "x: 20")
		if held := a.Status().Series; held > 0 {
			t.Errorf("the first node still has %d inputs", held)
		}
	})
}

func TestASumOfGaugesStaysLevelWhenARuleRemovesAnotherLabel(t *testing.T) {
	const pods, warmUp = 5, 30

	for phase := range 10 {
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			wider := f.rules[0]
			wider.Without = []string{"pod", "job"}

			for i := range warmUp + 40 {
				if i == warmUp+phase {
					a.Update(f.settings(wider))
				}

				f.add(a, fmt.Sprint("g/", i%pods), 10)
				f.wait(time.Second)
				if sum := f.query("sum(g)", time.Now()); i >= warmUp && sum != 10*pods {
					t.Errorf("in phase %d, the sum is %v in step %d", phase, sum, i)
				}
			}
		})
	}
}

func TestASumOfGaugesStaysLevelWhenItsRuleIsRemoved(t *testing.T) {
	checkReturnOfGauges(t, func(*fleet) []aggregation.Rule { return nil })
}

func TestASumOfGaugesStaysLevelWhenItsRuleBecomesAPreview(t *testing.T) {
	checkReturnOfGauges(t, buildPreview)
}

func buildPreview(f *fleet) []aggregation.Rule {
	rule := f.rules[0]
	rule.Preview = true
	return []aggregation.Rule{rule}
}

func checkReturnOfGauges(t *testing.T, buildRules func(*fleet) []aggregation.Rule) {
	const pods, warmUp = 5, 30

	for phase := range 10 {
		runFleet(t, func(t *testing.T, f *fleet) {
			a := f.startAlone()
			for i := range warmUp + 40 {
				if i == warmUp+phase {
					a.Update(f.settings(buildRules(f)...))
				}

				f.add(a, fmt.Sprint("g/", i%pods), 10)
				f.wait(time.Second)
				if sum := f.query("sum(g)", time.Now()); i >= warmUp && sum != 10*pods {
					t.Errorf("in phase %d, the sum is %v in step %d", phase, sum, i)
				}
			}

			if raw := f.query(`count(g{pod=~"."})`, time.Now()); raw != pods {
				t.Errorf("in phase %d, %v raw series have returned", phase, raw)
			}
		})
	}
}

func TestARestartThatChangesTheRulesCountsNoGaugeTwice(t *testing.T) {
	const pods, warmUp = 5, 30

	f := func(name string, wantGap time.Duration, before, after func(*fleet) []aggregation.Rule) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			first, second := before(f), after(f)
			f.rules = first
			a := f.startAlone()

			var gap time.Duration
			for i := range warmUp + 60 {
				if i == warmUp {
					a.stop()
					f.rules = second
					a = f.start("a")
					f.wait(time.Millisecond)
				}

				f.add(a, fmt.Sprint("g/", i%pods), 10)
				f.wait(time.Second)
				switch sum := f.query("sum(g)", time.Now()); {
				case i < warmUp, sum == 10*pods:
				case sum == 0:
					gap += time.Second
				default:
					t.Errorf("%s: the sum is %v in step %d", name, sum, i)
				}
			}

			if gap != wantGap {
				t.Errorf("%s: the gauge is absent for %s", name, gap)
			}
		})
	}

	none := func(*fleet) []aggregation.Rule { return nil }
	usual := func(f *fleet) []aggregation.Rule { return f.rules }
	wider := func(f *fleet) []aggregation.Rule {
		rule := f.rules[0]
		rule.Without = []string{"pod", "job"}
		return []aggregation.Rule{rule}
	}
	f("added", 0, none, usual)
	f("removed", 0, usual, none)
	f("previewed", 0, usual, buildPreview)
	f("changed", testInterval, usual, wider) // the shard of the new output has no run yet
}

func TestFirstVersionOfTheStoredRulesIsRead(t *testing.T) {
	s := newStorage(&Config{FS: vfs.NewMem(), Dir: "data"})
	const content = `[{"Match":[{"Type":2,"Name":"__name__","Value":"g.*"}],"Without":["pod"],"Function":"sum","Preview":false}]`
	if err := atomicfile.Write(s.disk, "data/rules.v1", []byte(content)); err != nil {
		t.Fatal(err)
	}

	rules, _ := s.takeRules()
	if len(rules) != 1 || rules[0].Function != aggregation.Sum || !rules[0].Match[0].Matches("gauge") || rules[0].Without[0] != "pod" {
		t.Errorf("got %v", rules)
	}
}
