package sim

import (
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A twin has all raw samples and all outputs, and checks the laws of package aggregate. A native
// histogram is represented by its count.
type twin struct {
	descriptors map[wire.GroupID]string
	raw         map[wire.GroupID]map[uint64][]timedValue // by source, in order of time
	outputs     map[outputID][]timedValue                // in the order of their writes
	histograms  [][3]wire.GroupID                        // the lowest bucket, the highest, and the count
	ratios      [][2]wire.GroupID                        // two metrics with equal labels

	mayLose bool // checkTotals accepts missing increases and markers
}

type outputID struct {
	group wire.GroupID
	run   string
}

type timedValue struct {
	t int64
	v float64
}

var staleMarker = math.Float64frombits(value.StaleNaN)

func isStale(v float64) bool { return value.IsStaleNaN(v) }

func (tw *twin) recordRaw(series wire.Series, t int64, v float64) {
	if tw.raw[series.Group] == nil {
		tw.raw[series.Group] = map[uint64][]timedValue{}
	}
	tw.raw[series.Group][series.Source] = append(tw.raw[series.Group][series.Source], timedValue{t, v})
}

func (tw *twin) recordPoint(p shard.Point) {
	if p.H != nil {
		p.V = p.H.Count
	}
	id := outputID{p.Group, p.Run}
	tw.outputs[id] = append(tw.outputs[id], timedValue{p.T, p.V})
}

func (tw *twin) name(id outputID) string {
	d, _ := wire.DecodeDescriptor(tw.descriptors[id.group])
	return d.OutputLabels(id.group, id.run).String()
}

// computeValue returns the value that law 1 gives a group for the samples up to cut.
func (tw *twin) computeValue(group wire.GroupID, cut int64) (sum float64) {
	for _, list := range tw.raw[group] {
		var values []float64
		last := staleMarker
		for _, s := range list {
			if s.t > cut {
				break
			}
			last = s.v
			if !isStale(s.v) {
				values = append(values, s.v)
			}
		}

		switch {
		case group.Kind() != wire.Gauge:
			sum += sumIncreases(values)
		case !isStale(last):
			sum += last
		}
	}
	return sum
}

func sumIncreases(values []float64) (sum float64) {
	for i := 1; i < len(values); i++ {
		increase := values[i] - values[i-1]
		if increase < 0 {
			increase = values[i]
		}
		sum += increase
	}
	return sum
}

func (tw *twin) listValues(id outputID) []timedValue {
	return slices.DeleteFunc(slices.Clone(tw.outputs[id]), func(p timedValue) bool { return isStale(p.v) })
}

// checkExact checks laws 1 and 2: each group is one series, with the exact value at every write up
// to end.
func (tw *twin) checkExact(end int64) string {
	if len(tw.outputs) != len(tw.raw) {
		return fmt.Sprintf("%d groups have %d output series", len(tw.raw), len(tw.outputs))
	}

	for id := range tw.outputs {
		values := tw.listValues(id)
		for i, p := range values {
			if want := tw.computeValue(id.group, p.t-aggregateDelay.Milliseconds()-1); p.v != want {
				return fmt.Sprintf("%s is %v at %d; want %v", tw.name(id), p.v, p.t, want)
			}
			if i > 0 && p.t != values[i-1].t+aggregateInterval.Milliseconds() {
				return fmt.Sprintf("%s is written at %d after %d", tw.name(id), p.t, values[i-1].t)
			}
		}
		if last := values[len(values)-1].t; last < end {
			return fmt.Sprintf("%s ends at %d, before %d", tw.name(id), last, end)
		}
	}
	return ""
}

// checkTotals checks law 3: the runs of a counter add up to the exact value, give or take the
// increase of the given time. All runs but the last one have ended.
func (tw *twin) checkTotals(end, tolerance int64) string {
	sums := map[wire.GroupID]float64{}
	latest := map[wire.GroupID]int64{}
	for id, points := range tw.outputs {
		values := tw.listValues(id)
		last := values[len(values)-1]
		sums[id.group] += last.v
		latest[id.group] = max(latest[id.group], last.t)

		if last.t < end && tolerance == 0 && !tw.mayLose && !isStale(points[len(points)-1].v) {
			return tw.name(id) + " ends without a marker"
		}
	}

	for group := range tw.raw {
		cut := latest[group] - aggregateDelay.Milliseconds() - 1
		want := tw.computeValue(group, cut)
		allowed := want - tw.computeValue(group, cut-tolerance)
		isAcceptedLoss := tw.mayLose && sums[group] < want
		isWrong := group.Kind() != wire.Gauge && !isAcceptedLoss && math.Abs(sums[group]-want) > allowed
		if isWrong || latest[group] < end {
			return fmt.Sprintf("%s adds up to %v at %d; want %v", tw.name(outputID{group: group}), sums[group], latest[group], want)
		}
	}
	return ""
}

// checkNoSpike checks law 4.
func (tw *twin) checkNoSpike() string {
	for id := range tw.outputs {
		if id.group.Kind() == wire.Gauge {
			continue
		}

		values := tw.listValues(id)
		for i, p := range values[1:] {
			if p.t <= values[i].t || p.v < values[i].v {
				return fmt.Sprintf("%s has %v after %v", tw.name(id), p, values[i])
			}
		}

		last := values[len(values)-1]
		if most := tw.computeValue(id.group, last.t); values[0].v != 0 || last.v > most {
			return fmt.Sprintf("%s grows from %v to %v; want from 0 to at most %v", tw.name(id), values[0].v, last.v, most)
		}
	}
	return ""
}

// checkMatches checks the second part of law 5.
func (tw *twin) checkMatches() string {
	for id := range tw.outputs {
		at := slices.IndexFunc(tw.ratios, func(r [2]wire.GroupID) bool { return r[0] == id.group })
		if at < 0 {
			continue
		}

		if other := (outputID{tw.ratios[at][1], id.run}); tw.outputs[other] == nil {
			return fmt.Sprintf("%s has no match %s", tw.name(id), tw.name(other))
		}
	}
	return ""
}

// checkBuckets checks the first part of law 5.
func (tw *twin) checkBuckets() string {
	for id := range tw.outputs {
		at := slices.IndexFunc(tw.histograms, func(h [3]wire.GroupID) bool { return h[2] == id.group })
		if at < 0 {
			continue
		}

		low := tw.listValues(outputID{tw.histograms[at][0], id.run})
		high := tw.listValues(outputID{tw.histograms[at][1], id.run})
		if !slices.Equal(high, tw.listValues(id)) || len(low) != len(high) {
			return tw.name(id) + " differs from its buckets"
		}
		for i := 1; i < len(low); i++ {
			if low[i].t != high[i].t || low[i].v-low[i-1].v > high[i].v-high[i-1].v {
				return fmt.Sprintf("the increases of %s fall with le at %d", tw.name(id), low[i].t)
			}
		}
	}
	return ""
}
