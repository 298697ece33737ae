package otlp

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/value"
)

// maxCreatedSeconds is the latest start time that fits into an OTLP timestamp.
const maxCreatedSeconds = math.MaxInt64 / 1e9

// applyCreated returns points with the values of _created series as the start times of their
// counters, histograms and summaries. A _created sample remains if it has a type of its own, or if
// points has no such metric with the same labels and time. The argument is not modified.
func applyCreated(points []Point) []Point {
	starts := map[groupKey]int64{}
	for _, p := range points {
		if key, start, ok := parseCreated(p); ok {
			starts[key] = start
		}
	}
	if len(starts) == 0 {
		return points
	}

	applied := make(map[groupKey]bool, len(starts))
	out := make([]Point, len(points))
	for i, p := range points {
		if family := p.Series.cumulativeFamily(); family != "" {
			key := p.groupKey(family)
			if start, ok := starts[key]; ok {
				applied[key] = true
				p.Start = cmp.Or(p.Start, start)
			}
		}
		out[i] = p
	}

	return slices.DeleteFunc(out, func(p Point) bool {
		key, _, ok := parseCreated(p)
		return ok && applied[key]
	})
}

// parseCreated returns the data point that a _created sample describes, and its start time in Unix
// milliseconds. A staleness marker has the start time 0.
func parseCreated(p Point) (key groupKey, start int64, ok bool) {
	family, ok := strings.CutSuffix(p.Series.name, "_created")
	isHistogram := p.H != nil || p.FH != nil
	switch {
	case !ok || p.Series.typ != model.MetricTypeUnknown || isHistogram:
	case value.IsStaleNaN(p.V):
		return p.groupKey(family), 0, true
	case p.V >= 0 && p.V < maxCreatedSeconds:
		return p.groupKey(family), int64(math.Round(p.V * 1000)), true
	}
	return groupKey{}, 0, false
}

// cumulativeFamily returns the family of a counter, histogram or summary, and "" for other types.
func (s *Series) cumulativeFamily() string {
	switch s.typ {
	case model.MetricTypeCounter:
		return strings.TrimSuffix(s.name, "_total")
	case model.MetricTypeHistogram, model.MetricTypeSummary:
		return cmp.Or(s.family, s.name) // a native histogram has the name of its family
	}
	return ""
}
