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

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The tests of this file assert the tolerance in the package comment. Times are in seconds.

// A schedule has the timing of the scrapes and of an aggregation rule.
type schedule struct{ scrape, interval, delay int }

const scrapedPods = 4

// scrapePods returns the series of some pods, each with a scrape offset of its own. A counter grows by
// 1 or by peak in a second, and switches at random times.
func (s schedule) scrapePods(r *rand.Rand, peak float64, names ...string) (all []modelSeries) {
	for pod := range scrapedPods {
		offset := r.IntN(s.scrape)
		for _, name := range names {
			samples := map[int][]float64{}
			total, rate := 1e4, 1.0
			for t := -s.scrape; t <= modelEnd; t++ {
				if r.IntN(90) == 0 {
					rate = 1 + peak - rate
				}
				total += rate

				switch {
				case (t+s.scrape)%s.scrape != offset:
				case strings.HasSuffix(name, "_total"):
					samples[t] = []float64{total}
				case strings.HasSuffix(name, "_info"):
					samples[t] = []float64{1}
				default:
					samples[t] = []float64{rate + r.Float64()}
				}
			}

			lset := labels.FromStrings("__name__", name, "job", fmt.Sprint("j", pod%2), "pod", fmt.Sprint(pod))
			all = append(all, modelSeries{labels: lset, samples: samples})
		}
	}
	return all
}

// aggregate applies a rule for one metric. An output has the inputs' latest samples before the delay.
func (s schedule) aggregate(t *testing.T, all []modelSeries, name string) ([]modelSeries, Effect) {
	rule := newRule(t, name, "sum")
	if strings.HasSuffix(name, "_total") {
		rule.Function = ""
	}

	// The samples are numbered at the model's interval, which aggregateSeries keeps.
	var inputs, others []modelSeries
	for _, series := range all {
		if !rule.Takes(series.labels, false) {
			others = append(others, series)
			continue
		}

		due := map[int][]float64{}
		for write := s.delay/s.interval + 1; write*s.interval <= modelEnd; write++ {
			latest := write*s.interval - s.delay
			for series.samples[latest] == nil {
				latest--
			}
			due[write*modelInterval] = series.samples[latest]
		}
		inputs = append(inputs, modelSeries{labels: series.labels, samples: due})
	}
	outputs := moveSamples(aggregateSeries(inputs, rule), func(t int) int { return t / modelInterval * s.interval })

	return append(others, outputs...), Aggregate(Aggregation{
		Rule:            rule,
		Interval:        time.Duration(s.interval) * time.Second,
		Delay:           time.Duration(s.delay) * time.Second,
		ScrapeIntervals: []time.Duration{time.Duration(s.scrape) * time.Second},
	})
}

func moveSamples(all []modelSeries, move func(t int) int) (moved []modelSeries) {
	for _, s := range all {
		samples := map[int][]float64{}
		for t, v := range s.samples {
			samples[move(t)] = v
		}
		moved = append(moved, modelSeries{labels: s.labels, samples: samples})
	}
	return moved
}

// oddOffset is not a multiple of any interval.
const oddOffset = 7

// writeOperand returns an expression with one series for each job. The tolerance of its rates is zero.
func (g generator) writeOperand(s schedule) string {
	offset := g.deviate("", " offset 2m", fmt.Sprintf(" offset %ds", oddOffset))
	text := g.deviate("g", "raw", "late") + offset
	if g.IntN(2) == 0 {
		function := "irate"
		if s.scrape == s.interval {
			function = g.pick("irate", "rate", "increase")
		}
		window := g.deviate(g.pick("2m", "5m"), "4s", fmt.Sprint(2*s.interval, "s"), fmt.Sprint(3*s.interval/2, "s"))
		text = fmt.Sprintf("%s(%s[%s]%s)", function, g.deviate(g.pick("a_total", "b_total"), "raw_total"), window, offset)
	}

	text += g.deviate("", " * on (job) group_left max by (job) (pod_info)", " * on (job) group_left max by (job) (raw)",
		" * on (pod) group_left pod_info", ` and on (job) raw{job="j0"}`, " unless on (job) raw > 4.5")
	return g.deviate("sum by (job) ("+text+")", "group by (job) (a_total)", "count by (job) (g)",
		"count by (job) (count by (job) (a_total))", "max by (job) (timestamp(raw))")
}

func (g generator) writeMixture(s schedule, depth int) string {
	if depth == 0 {
		return g.writeOperand(s)
	}

	text := fmt.Sprintf(g.pick("(%s) / (%s)", "(%s) - (%s)", "(%s) and (%s)", "(%s) unless (%s) > 5.4321",
		"clamp_max(%s, scalar(min(%s)))"), g.writeMixture(s, g.IntN(depth)), g.writeMixture(s, g.IntN(depth)))
	return fmt.Sprintf(g.deviate("%s", "time() - (%s)", "(%s) or vector(0)", "absent(%s)",
		"avg_over_time((%s)[3m:1m])", "avg_over_time((%s)[3m:10s])"), text)
}

func TestSafeExpressionsShowOneEarlierMoment(t *testing.T) {
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Minute})
	schedules := []schedule{{30, 30, 15}, {15, 60, 15}, {60, 60, 15}, {15, 15, 40}, {60, 30, 15}}
	areEqual := func(a, b []float64) bool { return areClose(a, b) || math.Abs(a[0]-b[0]) < 1e-9 }

	total, safeCount := 0, 0
	for seed := range testenv.Pick(15, 500) {
		g := generator{Rand: rand.New(rand.NewPCG(uint64(seed), 0))}
		s := schedules[seed%len(schedules)]
		raw := s.scrapePods(g.Rand, 4, "a_total", "b_total", "raw_total", "g", "late", "raw", "pod_info")

		reduced, late := schedule{s.scrape, s.interval, 2 * s.delay}.aggregate(t, raw, "late")
		effects := []Effect{late}
		for _, name := range []string{"a_total", "b_total", "g"} {
			next, effect := s.aggregate(t, reduced, name)
			reduced = next
			effects = append(effects, effect)
		}

		before, after := newStorage(raw), newStorage(reduced)
		delayed := newStorage(moveSamples(raw, func(t int) int { return t + s.delay }))
		delayedTwice := newStorage(moveSamples(raw, func(t int) int { return t + 2*s.delay }))

		for range 100 {
			text := g.writeMixture(s, g.IntN(3))
			total++
			if newQuerySet(text).Check(effects...).Verdict != Safe {
				continue
			}
			safeCount++

			at := modelEnd - g.IntN(300)
			moments := []map[string][]float64{evaluate(t, engine, before, text, at)}
			for _, write := range []int{at - at%s.interval, at - (at-oddOffset)%s.interval} {
				moments = append(moments, evaluate(t, engine, delayed, text, write))
				if strings.Contains(text, "late") {
					moments = append(moments, evaluate(t, engine, delayedTwice, text, write))
				}
			}

			got := evaluate(t, engine, after, text, at)
			if !slices.ContainsFunc(moments, func(want map[string][]float64) bool { return maps.EqualFunc(got, want, areEqual) }) {
				t.Fatalf("seed %d, %+v, at %d: %s is safe\ngot %v\nwant one of %v", seed, s, at, text, got, moments)
			}
		}
	}

	if safeCount < total/4 || safeCount > total*3/4 {
		t.Errorf("%d of %d queries are safe; want between a quarter and three quarters", safeCount, total)
	}
}

func TestSafeRatesStayWithinTolerance(t *testing.T) {
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e7, Timeout: time.Minute})
	intervals := []int{10, 15, 30, 45, 60}

	total, safeCount := 0, 0
	for seed := range testenv.Pick(50, 2000) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		s := schedule{intervals[seed%5], intervals[seed/5%5], 5 + r.IntN(30)}
		peak := []float64{1, 4}[seed%2]
		raw := s.scrapePods(r, peak, "a_total")
		reduced, effect := s.aggregate(t, raw, "a_total")
		before, after := newStorage(raw), newStorage(reduced)

		for _, window := range []int{45, 60, 75, 120, 135, 240, 300, 315, 600, 900, 1320} {
			text := fmt.Sprintf("sum(rate(a_total[%ds]))", window)
			total++
			if newQuerySet(text).Check(effect).Verdict != Safe {
				continue
			}
			safeCount++

			isWithin := func(got, want float64) bool {
				tolerance := 1e-9 + scrapedPods*(peak-1)*2*float64(max(s.interval, s.scrape))/float64(window)
				if s.interval%s.scrape != 0 {
					tolerance += 0.05 * want
				}
				return math.Abs(got-want) <= tolerance
			}

			at := modelEnd - r.IntN(120)
			got, want := evaluate(t, engine, after, text, at), evaluate(t, engine, before, text, at-at%s.interval-s.delay)
			if !slices.EqualFunc(got["{}"], want["{}"], isWithin) {
				t.Fatalf("seed %d, %+v, at %d: %s is safe, but got %v, want %v", seed, s, at, text, got, want)
			}
		}
	}

	if safeCount < total/4 {
		t.Errorf("only %d of %d queries are safe", safeCount, total)
	}
}
