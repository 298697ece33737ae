package queries

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// Times of the model, in seconds. All samples and evaluations are on a grid, and ranges are a
// millisecond longer than whole minutes, so that PromQL hardly extrapolates.
const (
	modelInterval = 60
	modelChurn    = 25 * 60 // the time at which pods are replaced
	modelEnd      = 30 * 60
)

// A modelSeries has one number for each sample, or the sum and three buckets of a native histogram.
type modelSeries struct {
	labels  labels.Labels
	run     string // of the aggregate that counts it
	samples map[int][]float64
}

// generateSeries returns counters, histograms and gauges. Either the pods of one run are replaced by
// those of another, or two runs exist together, as after a split.
func generateSeries(r *rand.Rand) (all []modelSeries) {
	hasChurn := r.IntN(2) == 0
	step := 15
	if hasChurn { // the end of a series is extrapolated by half a step, so the steps must be equal
		step = modelInterval
	}

	for pod := range 7 {
		run := pod % 3
		from, to := 0, modelEnd
		if hasChurn && run == 1 {
			to = modelChurn
		}
		if hasChurn && run == 2 {
			from = modelChurn
		}

		for _, path := range []string{"/a", "/b", "/c"}[:1+r.IntN(3)] {
			add := func(samples map[int][]float64, more ...string) {
				lset := labels.FromStrings(append(more, "job", fmt.Sprint("j", pod/5), "path", path,
					"instance", fmt.Sprint("i", pod), "pod", fmt.Sprint("p", pod), "zone", fmt.Sprint("z", pod%2))...)
				all = append(all, modelSeries{lset, fmt.Sprint(run), samples})
			}

			add(generateCounter(r, 1, [3]int{from, to, step}), "__name__", "a_total")
			add(generateCounter(r, 4, [3]int{from, to, step}), "__name__", "native")
			for i, le := range []string{"1", "2", "+Inf"} {
				bucket := generateCounter(r, 1, [3]int{from, to, step})
				for _, v := range bucket {
					v[0] *= float64(1 + 5*i*i)
				}
				add(bucket, "__name__", "h_bucket", "le", le)
			}

			gauge := map[int][]float64{}
			for t := 0; t <= modelEnd; t += step {
				gauge[t] = []float64{100*r.Float64() - 20}
			}
			add(gauge, "__name__", "g")
		}
	}
	return all
}

// generateCounter returns samples at the times first, last and step. An old counter may be reset once.
func generateCounter(r *rand.Rand, width int, times [3]int) map[int][]float64 {
	value := make([]float64, width)
	resetAt := -1
	if times[0] == 0 {
		value = slices.Repeat([]float64{1000 + 1000*r.Float64()}, width)
		resetAt = 60 * (15 + r.IntN(40))
	}

	samples := map[int][]float64{}
	for t := times[0]; t <= times[1]; t += times[2] {
		samples[t] = slices.Clone(value)
		if t+times[2] == resetAt {
			clear(value)
		}
		for i := range value {
			value[i] += 1 + 9*r.Float64()
		}
	}
	return samples
}

// aggregateSeries is a plain model of prometheus.aggregate without a delay.
func aggregateSeries(raw []modelSeries, rule aggregation.Rule) (out []modelSeries) {
	groups := map[string][]modelSeries{}
	for _, s := range raw {
		if !rule.Takes(s.labels, s.labels.Get("__name__") == "native") {
			out = append(out, s)
			continue
		}

		mark := "aggregated"
		if isForCounters(rule.Function) {
			mark += "-" + s.run
		}
		s.labels = labels.NewBuilder(s.labels).Del(rule.Without...).Set(rule.Without[0], mark).Labels()
		groups[s.labels.String()] = append(groups[s.labels.String()], s)
	}

	for _, key := range slices.Sorted(maps.Keys(groups)) {
		inputs := groups[key]
		samples := map[int][]float64{}
		if isForCounters(rule.Function) {
			addIncreases(samples, inputs)
		} else {
			combineGauges(samples, inputs, rule.Function)
		}

		maps.DeleteFunc(samples, func(t int, _ []float64) bool { return t%modelInterval != 0 })
		out = append(out, modelSeries{labels: inputs[0].labels, samples: samples})
	}
	return out
}

func addIncreases(totals map[int][]float64, inputs []modelSeries) {
	times := slices.Sorted(maps.Keys(inputs[0].samples))
	totals[times[0]] = make([]float64, len(inputs[0].samples[times[0]]))

	for i, t := range times[1:] {
		totals[t] = slices.Clone(totals[times[i]])
		for _, s := range inputs {
			for j, value := range s.samples[t] {
				if last := s.samples[times[i]][j]; value >= last {
					value -= last
				}
				totals[t][j] += value
			}
		}
	}
}

func combineGauges(results map[int][]float64, inputs []modelSeries, function aggregation.Function) {
	for t := range inputs[0].samples {
		var values []float64
		sum := 0.0
		for _, s := range inputs {
			values = append(values, s.samples[t][0])
			sum += s.samples[t][0]
		}

		results[t] = []float64{map[aggregation.Function]float64{
			aggregation.Sum: sum,
			aggregation.Min: slices.Min(values),
			aggregation.Max: slices.Max(values),
			aggregation.Avg: sum / float64(len(values)),
		}[function]}
	}
}

// newStorage returns the series as Prometheus' engine reads them.
func newStorage(all []modelSeries) storage.Queryable {
	var stored []promql.Series
	for _, s := range all {
		series := promql.Series{Metric: s.labels}
		for _, t := range slices.Sorted(maps.Keys(s.samples)) {
			v := s.samples[t]
			if len(v) == 1 {
				series.Floats = append(series.Floats, promql.FPoint{T: 1000 * int64(t), F: v[0]})
				continue
			}

			series.Histograms = append(series.Histograms, promql.HPoint{T: 1000 * int64(t), H: &histogram.FloatHistogram{
				Sum:             v[0],
				Count:           v[1] + v[2] + v[3],
				PositiveSpans:   []histogram.Span{{Length: 3}},
				PositiveBuckets: v[1:],
			}})
		}
		stored = append(stored, series)
	}
	return &storage.MockQueryable{MockQuerier: modelQuerier{storage.NoopQuerier(), stored}}
}

type modelQuerier struct {
	storage.Querier
	series []promql.Series
}

func (q modelQuerier) Select(_ context.Context, _ bool, _ *storage.SelectHints, m ...*labels.Matcher) storage.SeriesSet {
	isOther := func(s promql.Series) bool { return !selector.Selector(m).Matches(s.Metric) }
	return &modelSet{rest: slices.DeleteFunc(slices.Clone(q.series), isOther)}
}

type modelSet struct {
	current promql.Series
	rest    []promql.Series
}

func (s *modelSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.current, s.rest = s.rest[0], s.rest[1:]
	return true
}

func (s *modelSet) At() storage.Series              { return promql.NewStorageSeries(s.current) }
func (*modelSet) Err() error                        { return nil }
func (*modelSet) Warnings() annotations.Annotations { return nil }
