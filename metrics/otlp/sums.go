package otlp

import (
	"fmt"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory"
)

// Sums accumulates metrics with delta temporality into cumulative totals. It is safe for
// concurrent use. The zero Sums is empty and has the zero Settings.
//
// An idle counter sends no delta, and Prometheus treats a series as stale after five minutes
// without a sample. Repeat therefore returns idle totals again.
//
// Invariant: each output series has one total, which is the sum of the distinct deltas of all
// resources and scopes that Convert maps to that series.
//
// Invariant: the clock of a sender never moves a total into the future.
//
// The totals of a series have increasing timestamps. The caller preserves that order by storing
// each result of Accumulate or Repeat before it requests the next one.
type Sums struct {
	Memory *memory.Account // admits new series; may be nil

	// Started is the time after which no earlier Sums has written samples. The zero value
	// disables StoreZeros.
	Started time.Time

	mu       sync.Mutex
	settings Settings
	series   map[string]*runningTotal // by seriesKeys.buildKey
	recent   recentDeltas
	zeros    map[*runningTotal]pcommon.Timestamp // times of the zeros that are not stored yet
	removed  pcommon.Timestamp                   // of the latest sample of all removed totals

	isDelegate bool // see SetDelegate
}

// A runningTotal is the state of one output series: a request with one data point.
type runningTotal struct {
	pmetric.Metrics
	metric    pmetric.Metric
	source    uint64    // hash of the resource, scope, metric and attributes in Metrics
	charged   int       // bytes of that source that the memory budget has admitted
	lastDelta uint64    // fingerprint
	received  time.Time // of the last delta
	written   time.Time // of the last sample
}

const (
	repeatAfter = time.Minute
	expireAfter = time.Hour // without a delta
	maxTotals   = 100_000
	maxRepeated = 500  // in one call of Repeat
	totalBytes  = 1536 // without its attributes
)

// countScope is the scope of otelcol.connector.count, whose deltas have the times of the counted items.
const countScope = "github.com/open-telemetry/opentelemetry-collector-contrib/connector/countconnector"

var errTooManyTotals = fmt.Errorf("there are more than %d series with delta temporality", maxTotals)

// SetSettings sets the settings with which the results are passed to Convert. It removes the
// totals whose output series change.
func (s *Sums) SetSettings(settings Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if settings == s.settings {
		return
	}
	s.settings = settings

	for key, t := range s.series {
		r := t.ResourceMetrics().At(0)
		keys := newSeriesKeys(scopedMetric{r, r.ScopeMetrics().At(0), t.metric}, settings)
		if current, err := keys.buildKey(t.point().Attributes()); err != nil || current != key {
			s.removeTotalLocked(key, t)
		}
	}
}

// removeTotalLocked removes the total t of a series. The caller must hold mu.
func (s *Sums) removeTotalLocked(key string, t *runningTotal) {
	s.removed = max(s.removed, t.point().Timestamp())
	delete(s.series, key)
	delete(s.zeros, t)
}

// SetDelegate sets whether s accumulates in place of a preceding processor. Only the memory budget
// limits the totals of a delegate. The value false removes all totals, so that Repeat does not
// write them between the samples of the processor.
func (s *Sums) SetDelegate(isDelegate bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.isDelegate = isDelegate
	if !isDelegate {
		for key, t := range s.series {
			s.removeTotalLocked(key, t)
		}
	}
}

// Len returns the number of totals.
func (s *Sums) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.series)
}

// Add is Accumulate without the error.
func (s *Sums) Add(d pmetric.Metrics, now time.Time) { _ = s.Accumulate(d, now) }

// Accumulate replaces the deltas in d with totals. A repeated delta is not added again, but it
// still becomes the total, because the first attempt to store that total may have failed.
// A delta that has no timestamp, or a later one than now, counts at now.
//
// Accumulate removes invalid points and the points of new series that exceed a limit. The error
// describes the first invalid point; all other points are processed.
func (s *Sums) Accumulate(d pmetric.Metrics, now time.Time) error {
	a := accumulation{
		Sums:        s,
		now:         now,
		occurrences: map[uint64]uint64{},
		output:      map[*runningTotal]dataPoint{},
	}

	seen := map[uint64]bool{}
	for _, r := range d.ResourceMetrics().All() {
		if d.ResourceMetrics().Len() > 1 {
			hash := hashContent(r)
			a.isCopy = seen[hash]
			seen[hash] = true
		}

		for _, scope := range r.ScopeMetrics().All() {
			scope.Metrics().RemoveIf(func(m pmetric.Metric) bool {
				return isDelta(m) && !a.addMetric(scopedMetric{r, scope, m})
			})
		}
	}
	return a.err
}

// HasDeltas reports whether d has a metric with delta temporality.
func HasDeltas(d pmetric.Metrics) bool {
	for m := range allMetrics(d) {
		if isDelta(m) {
			return true
		}
	}
	return false
}

func isDelta(m pmetric.Metric) bool {
	const delta = pmetric.AggregationTemporalityDelta
	switch m.Type() {
	case pmetric.MetricTypeSum:
		return m.Sum().AggregationTemporality() == delta
	case pmetric.MetricTypeHistogram:
		return m.Histogram().AggregationTemporality() == delta
	case pmetric.MetricTypeExponentialHistogram:
		return m.ExponentialHistogram().AggregationTemporality() == delta
	}
	return false
}

// A scopedMetric is a metric with its resource and scope.
type scopedMetric struct {
	resource pmetric.ResourceMetrics
	scope    pmetric.ScopeMetrics
	metric   pmetric.Metric
}

// An accumulation is the state of one call of Accumulate.
type accumulation struct {
	*Sums
	now         time.Time
	occurrences map[uint64]uint64           // of equal deltas in the request
	output      map[*runningTotal]dataPoint // the last point of the request that carries each total
	err         error

	// isCopy says that the current resource equals an earlier one of the request, with all its points.
	// A queue has then joined a retry with its original.
	isCopy bool
}

// addMetric replaces the deltas of one metric with totals, and reports whether any point is left.
func (a *accumulation) addMetric(in scopedMetric) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.series == nil {
		a.series = map[string]*runningTotal{}
	}

	const cumulative = pmetric.AggregationTemporalityCumulative
	keys := newSeriesKeys(in, a.settings)
	switch m := in.metric; m.Type() {
	case pmetric.MetricTypeSum:
		m.Sum().SetAggregationTemporality(cumulative)
		points := m.Sum().DataPoints()
		points.RemoveIf(func(p pmetric.NumberDataPoint) bool { return !a.addPointLocked(keys, p) })
		return points.Len() > 0
	case pmetric.MetricTypeHistogram:
		m.Histogram().SetAggregationTemporality(cumulative)
		points := m.Histogram().DataPoints()
		points.RemoveIf(func(p pmetric.HistogramDataPoint) bool { return !a.addPointLocked(keys, p) })
		return points.Len() > 0
	default:
		h := m.ExponentialHistogram()
		h.SetAggregationTemporality(cumulative)
		points := h.DataPoints()
		points.RemoveIf(func(p pmetric.ExponentialHistogramDataPoint) bool { return !a.addPointLocked(keys, p) })
		return points.Len() > 0
	}
}

// addPointLocked adds a delta to its total, and reports whether p stays in the request to carry
// that total. The caller must hold mu.
func (a *accumulation) addPointLocked(keys *seriesKeys, p dataPoint) bool {
	if p.Flags().NoRecordedValue() {
		return false // other sources may continue the series
	}

	key, err := keys.buildKey(p.Attributes())
	if err == nil {
		err = validateDelta(keys.metric, p)
	}
	if err != nil {
		if a.err == nil {
			a.err = fmt.Errorf("drop a delta of metric %q: %w", keys.metric.Name(), err)
		}
		return false
	}

	// Equal counts of two requests with coarse timestamps are no retry, and neither are points without a time.
	hasIdentity := p.Timestamp() != 0 && keys.scope.Scope().Name() != countScope
	if a.isCopy && hasIdentity {
		return false
	}

	source, size := keys.hashSource(p.Attributes())
	id := fingerprintDelta(source, p)
	// Equal points in one request are distinct deltas: a processor may have removed an attribute.
	a.occurrences[id]++
	id += a.occurrences[id]

	limitTimes(p, pcommon.NewTimestampFromTime(a.now))

	t := a.series[key]
	if t == nil {
		a.postponeLocked(p)
		t = a.createTotalLocked(key, keys.scopedMetric, p, size)
		if t == nil {
			return false
		}

		t.source = source
		t.recordDelta(id, a.now)
		a.recent.add(id, a.now, a.Memory)
		a.scheduleZeroLocked(t)
		a.output[t] = p
		return true
	}

	isRepeated := a.recent.add(id, a.now, a.Memory) || id == t.lastDelta
	if !isRepeated || !hasIdentity {
		addDelta(t.point(), p, a.Memory)
	}
	t.recordDelta(id, a.now)

	// Repeat must not write the target_info of a process that has been replaced.
	if source != t.source && t.tryCharge(size, a.Memory) {
		t.setSource(keys.scopedMetric, p.Attributes())
		t.source = source
	}
	return a.writeTotal(t, p)
}

// recordDelta records that the delta with the fingerprint id has arrived, and that t is written.
func (t *runningTotal) recordDelta(id uint64, now time.Time) {
	t.lastDelta = id
	t.received = now
	t.written = now
}

// tryCharge reports whether t may have a source of size bytes. It charges the growth to the account.
func (t *runningTotal) tryCharge(size int, account *memory.Account) bool {
	if size <= t.charged {
		return true
	}
	if account.Charge(size-t.charged) != nil {
		return false
	}

	t.charged = size
	return true
}

// writeTotal copies t to p and returns true. If the request already has a sample of t and p is
// not later, it updates that sample instead, so that timestamps do not drift into the future.
func (a *accumulation) writeTotal(t *runningTotal, p dataPoint) bool {
	sum := t.point()
	earlier, ok := a.output[t]
	isLater := p.Timestamp() >= sum.Timestamp()+millisecond
	if ok && earlier.Timestamp() == sum.Timestamp() && !isLater {
		p.Exemplars().MoveAndAppendTo(earlier.Exemplars())
		copyValue(earlier, sum)
		return false
	}

	advanceTime(sum, p.Timestamp())
	copyValue(p, sum)
	a.output[t] = p
	return true
}

// createTotalLocked adds a total with the value of p, whose source takes size bytes. It returns
// nil if the series is rejected. The caller must hold mu.
func (s *Sums) createTotalLocked(key string, in scopedMetric, p dataPoint, size int) *runningTotal {
	if len(s.series) >= maxTotals && !s.isDelegate {
		s.Memory.NoteRejectedSeries(errTooManyTotals)
		return nil
	}
	if s.Memory.AdmitSeries(totalBytes+len(key)+size) != nil {
		return nil
	}

	t := &runningTotal{Metrics: pmetric.NewMetrics(), charged: size}
	t.metric = t.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	const cumulative = pmetric.AggregationTemporalityCumulative
	switch in.metric.Type() {
	case pmetric.MetricTypeSum:
		t.metric.SetEmptySum().SetAggregationTemporality(cumulative)
		t.metric.Sum().DataPoints().AppendEmpty()
	case pmetric.MetricTypeHistogram:
		t.metric.SetEmptyHistogram().SetAggregationTemporality(cumulative)
		t.metric.Histogram().DataPoints().AppendEmpty()
	default:
		t.metric.SetEmptyExponentialHistogram().SetAggregationTemporality(cumulative)
		t.metric.ExponentialHistogram().DataPoints().AppendEmpty()
	}

	t.setSource(in, p.Attributes())
	copyValue(t.point(), p)
	s.series[key] = t
	return t
}

// setSource sets the resource, scope, name and attributes with which Repeat returns t.
func (t *runningTotal) setSource(in scopedMetric, attributes pcommon.Map) {
	r := t.ResourceMetrics().At(0)
	in.resource.Resource().CopyTo(r.Resource())
	scope := r.ScopeMetrics().At(0)
	in.scope.Scope().CopyTo(scope.Scope())
	scope.SetSchemaUrl(in.scope.SchemaUrl())

	t.metric.SetName(in.metric.Name())
	t.metric.SetUnit(in.metric.Unit())
	t.metric.SetDescription(in.metric.Description())
	t.metric.Metadata().Clear()
	if o := originOf(in.metric); o != originOTLP {
		t.metric.Metadata().PutStr(originKey, string(o))
	}

	if t.metric.Type() == pmetric.MetricTypeSum {
		t.metric.Sum().SetIsMonotonic(in.metric.Sum().IsMonotonic())
	}
	attributes.CopyTo(t.point().Attributes())
}

func (t *runningTotal) point() dataPoint {
	switch t.metric.Type() {
	case pmetric.MetricTypeSum:
		return t.metric.Sum().DataPoints().At(0)
	case pmetric.MetricTypeHistogram:
		return t.metric.Histogram().DataPoints().At(0)
	}
	return t.metric.ExponentialHistogram().DataPoints().At(0)
}

// Repeat returns the totals that have had no sample for a minute, at the present time, and
// removes the totals that have had no delta for an hour. It returns a part of them: the caller
// repeats the call until the result is empty.
func (s *Sums) Repeat(now time.Time) pmetric.Metrics {
	out := pmetric.NewMetrics()
	s.mu.Lock()
	defer s.mu.Unlock()

	s.recent.expire(now)
	for key, t := range s.series {
		if now.Sub(t.received) >= expireAfter {
			s.removeTotalLocked(key, t)
			continue
		}
		if now.Sub(t.written) < repeatAfter {
			continue
		}

		t.written = now
		advanceTime(t.point(), pcommon.NewTimestampFromTime(now))
		t.ResourceMetrics().At(0).CopyTo(out.ResourceMetrics().AppendEmpty())
		if out.ResourceMetrics().Len() == maxRepeated {
			break
		}
	}
	return out
}

// timestampedPoint is any data point.
type timestampedPoint interface {
	Timestamp() pcommon.Timestamp
	SetTimestamp(pcommon.Timestamp)
}

const millisecond = pcommon.Timestamp(time.Millisecond)

// limitTimes replaces a missing or future timestamp of p with now. A total cannot return to an
// earlier time, and receivers reject samples that are far in the future.
func limitTimes(p dataPoint, now pcommon.Timestamp) {
	if p.Timestamp() == 0 || p.Timestamp() > now {
		p.SetTimestamp(now)
	}
	p.SetStartTimestamp(min(p.StartTimestamp(), p.Timestamp()))
}

// advanceTime sets the time of p to at, or to a millisecond after its current time if that is
// later. Receivers reject samples that are out of order, and a late delta must still count.
func advanceTime(p timestampedPoint, at pcommon.Timestamp) {
	p.SetTimestamp(max(at, p.Timestamp()+millisecond))
}
