package scrapecache

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry"
)

// maxMeasuredUnits is the number of units of a family from which their size is taken.
const maxMeasuredUnits = 1000

// A seriesLimiter decides which new series one pass over a page may forward.
//
// Without shares it admits the first series up to the quota. With them it admits or rejects units:
// the series of one histogram or summary, or else a single series.
type seriesLimiter struct {
	quota  int              // new series allowed in total
	shares map[string]share // by family

	admitted int
	byMetric map[string]*newSeries // includes rejected series
	byFamily map[string]*familyDemand
}

// A newSeries summarises the new series of one metric.
type newSeries struct {
	count    int
	examples []telemetry.Labels
	family   *familyDemand
}

// A familyDemand counts the new series of a family, such as x_bucket, x_sum and x_count.
type familyDemand struct {
	name     string
	series   int
	unitSize int            // of the largest unit
	units    map[uint64]int // series by unit. With shares: only the admitted units
	taken    int            // of the share
}

// A share is the part of the quota for one family.
type share struct {
	series   int
	unitSize int  // series that are set aside for each unit
	isWhole  bool // all its series fit
}

var familySuffixes = []string{"_bucket", "_sum", "_count", "_gsum", "_gcount"}

// findFamily returns the family of a metric.
func findFamily(metric string) string {
	for _, suffix := range familySuffixes {
		if family, found := strings.CutSuffix(metric, suffix); found {
			return family
		}
	}
	return metric
}

// admitSeries counts a new series and reports whether it may be forwarded.
func (l *seriesLimiter) admitSeries(lset telemetry.Labels) bool {
	family := l.countSeries(lset)

	var isAdmitted bool
	switch {
	case l.shares != nil:
		isAdmitted = family.takeShare(lset, l.shares[family.name])
	case l.quota == 0: // the pass before divideQuota
		family.measureUnit(lset)
	default:
		isAdmitted = true
	}

	if !isAdmitted || l.admitted >= l.quota {
		return false
	}
	l.admitted++
	return true
}

// countSeries counts a new series, and returns its family.
func (l *seriesLimiter) countSeries(lset telemetry.Labels) *familyDemand {
	if l.byMetric == nil {
		l.byMetric = map[string]*newSeries{}
		l.byFamily = map[string]*familyDemand{}
	}

	name := lset.Get(model.MetricNameLabel)
	n := l.byMetric[name]
	if n == nil {
		family := findFamily(name)
		if l.byFamily[family] == nil {
			l.byFamily[family] = &familyDemand{name: family, unitSize: 1}
		}
		n = &newSeries{family: l.byFamily[family]}
		l.byMetric[name] = n
	}

	n.count++
	n.family.series++
	if len(n.examples) < maxExamples {
		n.examples = append(n.examples, lset)
	}
	return n.family
}

// hashUnit returns a hash that is equal for the series of one unit of a family.
func hashUnit(lset telemetry.Labels) uint64 {
	var buffer [512]byte
	hash, _ := lset.HashWithoutLabels(buffer[:0], model.BucketLabel, model.QuantileLabel)
	return hash
}

func (f *familyDemand) measureUnit(lset telemetry.Labels) {
	unit := hashUnit(lset)
	if f.units[unit] > 0 || len(f.units) < maxMeasuredUnits {
		f.addToUnit(unit)
	}
}

func (f *familyDemand) addToUnit(unit uint64) {
	if f.units == nil {
		f.units = map[uint64]int{}
	}
	f.units[unit]++
	f.unitSize = max(f.unitSize, f.units[unit])
}

// takeShare reports whether the unit of a series fits into s.
func (f *familyDemand) takeShare(lset telemetry.Labels, s share) bool {
	if s.isWhole {
		return true
	}

	unit := hashUnit(lset)
	if f.units[unit] == 0 {
		if s.series == 0 || f.taken+s.unitSize > s.series {
			return false
		}
		f.taken += s.unitSize
	}
	f.addToUnit(unit)
	return true
}

func (l *seriesLimiter) discardPass() { *l = seriesLimiter{quota: l.quota, shares: l.shares} }

// listDemands returns the demand of each family.
func (l *seriesLimiter) listDemands() []*familyDemand { return slices.Collect(maps.Values(l.byFamily)) }

// divideQuota returns a limiter that meets small demands and cuts the others equally, to whole units.
func divideQuota(quota int, demands []*familyDemand) seriesLimiter {
	slices.SortFunc(demands, func(a, b *familyDemand) int {
		return cmp.Or(a.series-b.series, cmp.Compare(a.name, b.name))
	})

	shares := map[string]share{}
	rest := quota
	for i, d := range demands {
		open := len(demands) - i
		fair := (rest + open - 1) / open

		s := share{series: d.series, unitSize: d.unitSize, isWhole: d.series <= fair}
		if !s.isWhole {
			s.series = fair - fair%d.unitSize
		}
		shares[d.name] = s
		rest -= s.series
	}

	// The rest after rounding goes to the families without a share.
	for _, d := range demands {
		if shares[d.name].series == 0 && d.unitSize <= rest {
			shares[d.name] = share{series: d.unitSize, unitSize: d.unitSize}
			rest -= d.unitSize
		}
	}
	return seriesLimiter{quota: quota, shares: shares}
}

// PredictAdmission reports for each series of a new target whether a limit of series admits it.
func PredictAdmission(series []telemetry.Labels, limit int) []bool {
	var counter seriesLimiter
	for _, lset := range series {
		counter.admitSeries(lset)
	}

	limiter := divideQuota(limit, counter.listDemands())
	isAdmitted := make([]bool, len(series))
	for i, lset := range series {
		isAdmitted[i] = len(series) <= limit || limiter.admitSeries(lset)
	}
	return isAdmitted
}
