package aggregate

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A testTarget is the pod x, whose pages the real scraper reads.
type testTarget struct {
	*fleet
	walk    *scrapecache.Walk
	visit   scrapecache.Visit
	relabel *relabel.Rules
	next    telemetry.Sink // of relabel
}

const down = "the scrape fails"

// discover returns a target that no node has scraped so far.
func (f *fleet) discover(n *testNode) *testTarget {
	x := &testTarget{fleet: f, walk: scrapecache.New(maphash.MakeSeed())}
	x.visit = scrapecache.Visit{
		Rules:  &scrapecache.Rules{ValidationScheme: model.UTF8Validation, DefaultType: "text/plain"},
		Target: &scrapecache.Target{Labels: labels.FromStrings("job", "shop", "pod", "x"), Key: 1, Interval: testInterval},
		Memory: &scrapecache.Cache{},
		Check:  func() error { return nil },
	}
	x.moveTo(n)
	x.visit.UnscrapedSince = time.Now().Add(-time.Hour)
	return x
}

func (x *testTarget) moveTo(n *testNode) {
	x.next = telemetry.Fanout([]telemetry.Sink{sinktest.NewRecorder(), n.Aggregator})
	x.relabel = relabel.New(relabel.Config{Next: x.next})

	x.visit.Memory.Forget()
	x.visit.Memory = &scrapecache.Cache{}
	x.visit.Sink = x.relabel
	x.visit.UnscrapedSince = time.Time{}
}

func (x *testTarget) renamePod(name string) {
	rule := promrelabel.DefaultRelabelConfig
	rule.TargetLabel = "pod"
	rule.Replacement = name
	rule.NameValidationScheme = model.UTF8Validation
	x.relabel.Update(relabel.Config{Next: x.next, Rules: []*promrelabel.Config{&rule}})
}

// scrape reads one page in each interval. Semicolons separate its lines.
func (x *testTarget) scrape(pages ...string) {
	x.t.Helper()
	for _, page := range pages {
		v := x.visit
		v.Start = time.Now()
		v.Time = v.Start
		v.Page = fetch.Page{Body: []byte(strings.ReplaceAll(page, ";", "\n"))}
		if page == down {
			v.Err = errors.New(down)
		}

		if r := x.walk.AppendPage(&v); !r.Kept || r.Err != v.Err || r.Damaged > 0 {
			x.t.Fatalf("the result for %q is %+v", page, r)
		}
		x.wait(testInterval)
	}
}

// repeat scrapes a page, and again after a time.
func (x *testTarget) repeat(page string, after time.Duration) {
	x.scrape(page)
	x.wait(after)
	x.scrape(page)
}

func formatProcess(age time.Duration) string {
	return fmt.Sprintf(";process_start_time_seconds %d", time.Now().Add(-age).Unix())
}

// listIncreases returns the growth of all series of a metric, raw or not, by the time of their samples.
func (f *fleet) listIncreases(metric string) map[int64]float64 {
	f.t.Helper()
	increases := map[int64]float64{}
	last := map[string]sinktest.Point{}
	for _, p := range f.out.Points() {
		if !strings.Contains(p.Series, `"`+metric+`"`) || value.IsStaleNaN(p.V) {
			continue
		}
		if p.FH != nil {
			p.V = p.FH.Count
		}

		if before, ok := last[p.Series]; ok {
			if p.T <= before.T || p.V < before.V {
				f.t.Errorf("%+v follows %+v", p, before)
			}
			increases[p.T] += p.V - before.V
		}
		last[p.Series] = p
	}
	return increases
}

func (f *fleet) checkIncrease(metric string, want float64) {
	f.t.Helper()
	f.wait(3 * testInterval)

	var got float64
	for _, v := range f.listIncreases(metric) {
		got += v
	}
	if got != want {
		f.t.Errorf("%s has grown by %v; want %v: %.300s", metric, got, want, f.formatSeries(metric))
	}
}

// checkHistory checks the increase of c_total after the history of a target.
func checkHistory(t *testing.T, name string, want float64, history func(x *testTarget)) {
	t.Run(name, func(t *testing.T) {
		runFleet(t, func(_ *testing.T, f *fleet) {
			history(f.discover(f.startAlone()))
			f.checkIncrease("c_total", want)
		})
	})
}

func TestNewCountersCountFromZero(t *testing.T) {
	f := func(name string, want float64, pages ...string) {
		checkHistory(t, name, want, func(x *testTarget) {
			process := formatProcess(5 * time.Second)
			for _, page := range pages {
				x.scrape(strings.Replace(page, ";new", process, 1))
			}
		})
	}

	f("first errors", 50, "m 1", "m 1;c_total 50", "m 1;c_total 50")
	f("after an empty page", 1, "", "c_total 1")
	f("after a failed scrape", 52, "m 1", down, "c_total 50", "c_total 52")
	f("a large burst", 5e6, "m 1", "c_total 5e6", "c_total 5e6")
	f("a new process", 30, "c_total 10;new", "c_total 20;new", "c_total 30;new")
	f("a busy one", 3e9, down, "c_total 1e9;new", "c_total 3e9;new")
	f("a job with one scrape", 10, "c_total 10;new", down)

	for _, gap := range []time.Duration{time.Minute, 20 * time.Minute, 2 * time.Hour} {
		checkHistory(t, fmt.Sprint(gap, " after a restart of the process"), 3, func(x *testTarget) {
			x.scrape("c_total 50"+formatProcess(time.Hour), down)
			page := "m 1" + formatProcess(time.Second)
			x.repeat(page, gap)
			x.scrape(page + ";c_total 3")
		})
	}
}

func TestOldTotalsNeverCount(t *testing.T) {
	checkHistory(t, "an old pod", 7, func(x *testTarget) { x.scrape(down, "c_total 100", "c_total 107") })
	checkHistory(t, "a partial first page", 7, func(x *testTarget) { x.scrape("m 1", "c_total 1e6", "c_total 1000007") })
	checkHistory(t, "a short gap", 7, func(x *testTarget) { x.scrape("c_total 100", "m 1", down, "c_total 107") })

	checkHistory(t, "a new exporter", 7, func(x *testTarget) {
		process := formatProcess(time.Second)
		x.scrape("c_total 5000"+process, "c_total 5007"+process)
	})
	checkHistory(t, "a new process is renamed", 21, func(x *testTarget) {
		process := formatProcess(time.Second)
		x.scrape("c_total 10"+process, "c_total 20"+process)
		x.renamePod("y")
		x.scrape("c_total 20"+process, "c_total 21"+process)
	})
	checkHistory(t, "a name returns", 100, func(x *testTarget) {
		x.scrape("c_total 10", "c_total 10")
		x.renamePod("y")
		x.repeat("c_total 10", 10*time.Minute)
		x.scrape("c_total 110")
		x.renamePod("x")
		x.scrape("c_total 110")
	})
	checkHistory(t, "a new process returns to a new rule", 11, func(x *testTarget) {
		a := x.nodes["a"]
		process := formatProcess(time.Second)
		a.Update(x.settings())
		x.scrape("c_total 10"+process, "c_total 20"+process)
		a.Update(x.settings(x.rules...))
		x.discover(a).scrape("c_total 20"+process, "c_total 21"+process)
	})

	for _, hasDisk := range []bool{true, false} {
		checkHistory(t, fmt.Sprint("a restart with a disk: ", hasDisk), 21, func(x *testTarget) {
			process := formatProcess(time.Second)
			x.scrape("c_total 10"+process, "c_total 20"+process)
			x.nodes["a"].stop()
			if !hasDisk {
				clear(x.disks)
			}
			x.discover(x.start("a")).scrape("c_total 20"+process, "c_total 21"+process)
		})
	}

	for _, page := range []string{down, "m 1"} {
		checkHistory(t, "two hours of "+page, 1, func(x *testTarget) {
			x.scrape("c_total 100")
			x.repeat(page, 2*time.Hour)
			x.scrape("c_total 100", "c_total 101")
		})
	}
	checkHistory(t, "a restart in a long gap", 1, func(x *testTarget) {
		x.scrape("c_total 100")
		x.repeat("m 1", 20*time.Minute)
		x.nodes["a"].stop()
		x.discover(x.start("a")).scrape("m 1", "c_total 100", "c_total 101")
	})
}

// Series appear, are missing and return, while the target moves and nodes restart or reload.
func TestFirstValuesAreExactInAChangingCluster(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			runFleet(t, func(_ *testing.T, f *fleet) { playFirstValues(f, rand.New(rand.NewPCG(seed, 74))) })
		})
	}
}

func playFirstValues(f *fleet, random *rand.Rand) {
	names := []string{"a", "b"}
	f.serve(names...)
	f.start("b")
	x := f.discover(f.start("a"))
	f.wait(2*testInterval + time.Second)

	values := []int{100}
	events := 0
	scrape := func(omitted int) {
		page := "m 1"
		for i, v := range values {
			if i != omitted {
				page += fmt.Sprintf(`;c_total{code="%d"} %d`, i, v)
			}
		}
		x.scrape(page)
	}
	scrape(-1)

	for range 10 {
		i := random.IntN(2)
		switch n := f.nodes[names[i]]; random.IntN(4) {
		case 0:
			x.moveTo(n)
		case 1:
			f.serve(names[1-i])
			n.stop()
			f.wait(testInterval)
			x.moveTo(f.start(names[i]))
			f.serve(names...)
		case 2:
			n.Update(f.settings(append(f.rules, newRule(fmt.Sprint("unused", events), aggregation.Sum))...))
		default:
			x.scrape(down)
		}
		scrape(random.IntN(len(values)))

		values[random.IntN(len(values))] += 3
		values = append(values, 50)
		events += 53
		scrape(-1)
	}
	f.checkIncrease("c_total", float64(events))
}

func TestNewHistogramsCountFromZero(t *testing.T) {
	const page = `# TYPE d histogram;d_bucket{le="1"} 2;d_bucket{le="+Inf"} 5;d_sum 9;d_count 5`
	f := func(isNative, isNewProcess bool, metric string, want float64) {
		t.Helper()
		runFleet(t, func(_ *testing.T, f *fleet) {
			x := f.discover(f.startAlone())
			x.visit.Target.NHCB = isNative
			if isNewProcess {
				x.scrape(page+formatProcess(time.Second)+";", down)
			} else {
				x.scrape("m 1;", page+";", page+";")
			}
			f.checkIncrease(metric, want)
		})
	}

	for _, isNewProcess := range []bool{false, true} {
		f(false, isNewProcess, "d_bucket", 7)
		f(true, isNewProcess, "d", 5)
	}
}

func newCountHistogram(count float64) *histogram.FloatHistogram {
	return &histogram.FloatHistogram{Count: count, PositiveSpans: []histogram.Span{{Length: 1}}, PositiveBuckets: []float64{count}}
}

func TestDeclaredGaugesAreNotTakenForCounters(t *testing.T) {
	f := func(format string, honorsMetadata bool, more []aggregation.Rule, want string) {
		t.Helper()
		runFleet(t, func(_ *testing.T, f *fleet) {
			f.rules = append(f.rules, more...)
			x := f.discover(f.startAlone())
			x.visit.Rules.DefaultType = format
			x.visit.Rules.HonorMetadata = honorsMetadata

			// The scraper audits one of 1,024 lines, beginning with the first.
			page := "# TYPE threads_count gauge;threads_count 40;c_total 1;"
			for i := range 1024 {
				page += fmt.Sprintf("m%d 1;", i)
			}
			for range 5 {
				x.scrape(page + "# EOF;")
			}
			f.check("threads_count", want)
			f.check("c_total", "run: 0")
		})
	}

	for _, format := range []string{"text/plain", "application/openmetrics-text"} {
		for _, honorsMetadata := range []bool{false, true} {
			f(format, honorsMetadata, nil, "x: 40")
			f(format, honorsMetadata, []aggregation.Rule{newRule("threads_count", aggregation.Sum)}, "aggregated: 40")
		}
	}
}
