package process

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// Metrics derives metrics from lines and their values. A series has the labels of its lines.
type Metrics struct{ List []Metric }

// Kinds of metrics.
const (
	Counter   = "counter"
	Gauge     = "gauge"
	Histogram = "histogram"
)

// Metric configures one metric of a Metrics stage.
type Metric struct {
	Kind            string
	Name            string
	Prefix          string
	Description     string
	Source          string // the value to read; "": the value with the metric's name
	Value           string // the source must equal it; "": any value
	Action          string // inc and add; for gauges also dec, sub and set
	MatchAll        bool   // for counters: each line counts
	CountEntryBytes bool   // … with its length
	Buckets         []float64
	MaxIdleDuration time.Duration // series that are unchanged for this long are not exposed
}

func (s Metrics) declareValues(n *valueUsage) {
	for _, m := range s.List {
		n.markRead(orDefault(m.Source, m.Name))
	}
}

func (s Metrics) compile(b *builder) error {
	if len(s.List) == 0 {
		return errors.New("there is no metric: write a metric.counter, metric.gauge or metric.histogram")
	}

	var err error
	d := b.getSharedState(func() (d *metricsStage) {
		d, err = s.newStage(b)
		return d
	})

	b.addStep(d)
	return err
}

// newStage validates the metrics and registers them with b.
func (s Metrics) newStage(b *builder) (*metricsStage, error) {
	d := &metricsStage{}
	for _, m := range s.List {
		if err := m.validate(); err != nil {
			return nil, fmt.Errorf("metric.%s %q: %w", m.Kind, m.Name, err)
		}

		f := &metricFamily{
			Metric:   m,
			slot:     b.findSlot(orDefault(m.Source, m.Name)),
			fullName: orDefault(m.Prefix, defaultPrefix) + m.Name,
			store:    newSeriesStore(),
		}
		for _, other := range b.families {
			if other.fullName == f.fullName && !other.isCompatible(f) {
				return nil, fmt.Errorf("metric.%s %q: there is a metric with this name and a different type or "+
					"different buckets; give it a name of its own", m.Kind, m.Name)
			}
		}

		if b.p != nil {
			f.rejected = b.p.metrics.rejected.WithLabelValues(f.fullName)
		}
		b.families = append(b.families, f)
		d.list = append(d.list, f)
	}
	return d, nil
}

const defaultPrefix = "loki_process_custom_"

func (m *Metric) validate() error {
	actions := map[string][]string{
		Counter:   {"inc", "add"},
		Gauge:     {"inc", "dec", "set", "add", "sub"},
		Histogram: {""},
	}[m.Kind]

	switch {
	case m.Name == "":
		return errors.New("name is empty")
	case !isValidLabelName(strings.ReplaceAll(orDefault(m.Prefix, defaultPrefix)+m.Name, ":", "_")):
		return errors.New("a name has letters, digits, underscores and colons, and does not start with a digit")
	case !slices.Contains(actions, m.Action):
		return fmt.Errorf("action %q is unknown: use one of %s", m.Action, strings.Join(actions, ", "))
	case m.MatchAll && m.Value != "":
		return errors.New("match_all counts every line, value only some: set one of them")
	case m.CountEntryBytes && !m.MatchAll && m.Action != "add":
		return errors.New(`count_entry_bytes needs match_all = true or action = "add"`)
	case m.MaxIdleDuration < time.Second:
		return errors.New("max_idle_duration must be at least 1s")
	case m.Kind == Histogram && len(m.Buckets) == 0:
		return errors.New("buckets is empty: write the upper bounds, such as [0.1, 1, 10]")
	case !slices.IsSorted(m.Buckets) || len(slices.Compact(slices.Clone(m.Buckets))) != len(m.Buckets):
		return errors.New("buckets must be in ascending order")
	}
	return nil
}

type metricsStage struct{ list []*metricFamily }

func (s *metricsStage) processLine(l *line) verdict {
	for _, f := range s.list {
		if n, ok := f.extractAmount(l); ok {
			f.store.getOrCreate(f, l.set).update(f, n, l.w.now())
		}
	}
	return nextStep
}

// A metricFamily is one metric and its series. The series survive a reload.
type metricFamily struct {
	Metric
	fullName string
	slot     int
	store    *seriesStore
	rejected prometheus.Counter // values that could not be recorded
}

// isCompatible reports whether f and g can share their series.
func (f *metricFamily) isCompatible(g *metricFamily) bool {
	return f.fullName == g.fullName && f.Kind == g.Kind && slices.Equal(f.Buckets, g.Buckets)
}

// extractAmount returns the operand of the metric's action for l, or false if l does not change the
// metric.
func (f *metricFamily) extractAmount(l *line) (float64, bool) {
	if f.MatchAll {
		if f.Action == "inc" {
			return 1, true
		}
		return float64(len(l.entry.Line)), f.CountEntryBytes
	}

	v := l.getValue(f.slot)
	isOtherValue := f.Value != "" && f.Value != string(v.text)
	if v.kind <= kindNull || isOtherValue {
		return 0, false
	}
	if f.Action == "inc" || f.Action == "dec" {
		return 1, true
	}

	n, ok := parseAmount(v)
	decreasesCounter := f.Kind == Counter && n < 0
	if !ok || decreasesCounter {
		f.rejected.Inc()
		return 0, false
	}
	return n, true
}

// parseAmount converts a value to a number. Durations become seconds, and booleans 1 or 0.
func parseAmount(v *value) (float64, bool) {
	if v.kind == kindBool {
		if string(v.text) == "true" {
			return 1, true
		}
		return 0, true
	}

	if n, err := strconv.ParseFloat(string(v.text), 64); err == nil {
		return n, n-n == 0 // neither Inf nor NaN
	}
	d, err := time.ParseDuration(string(v.text))
	return d.Seconds(), err == nil
}

// maxSeries limits the series of one metric. Further series are rejected.
const maxSeries = 20_000

// seriesBytes is the memory of a series without its labels and buckets.
const seriesBytes = 1 << 10

// A seriesStore holds the series of a metricFamily.
type seriesStore struct {
	mu      sync.Mutex
	all     map[string]*series // by labels
	bySet   *cache.Cache[*labelSet, *series]
	saved   savedValues // of idle counters and gauges, which are not in all
	memory  *memory.Account
	hasIdle bool // a collection has found idle series since they were last removed
}

func newSeriesStore() *seriesStore {
	s := &seriesStore{all: map[string]*series{}, saved: savedValues{}}
	s.bySet = cache.New[*labelSet, *series](maxSets, maxSetBytes).WithExpiry(cache.Period, &s.mu)
	return s
}

// A series is a metric with one label set.
type series struct {
	metric  prometheus.Metric // nil if the series was rejected
	changed atomic.Int64      // nanoseconds since epoch
	idle    bool              // not exposed; guarded by seriesStore.mu
	removed atomic.Bool       // deleted from the store
}

// getOrCreate returns the series for a label set.
func (s *seriesStore) getOrCreate(f *metricFamily, set *labelSet) *series {
	s.mu.Lock()
	defer s.mu.Unlock()

	if ser, ok := s.bySet.Get(set); ok && !ser.removed.Load() {
		ser.idle = false // so that it is not removed before its update
		return ser
	}

	lset := toMetricLabels(set.stream.Labels)
	key := lset.String()
	ser := s.all[key]
	if ser == nil {
		if len(s.all) >= maxSeries && s.hasIdle {
			s.hasIdle = false
			s.deleteSeries(func(_ string, ser *series) bool { return ser.idle })
		}

		ser = new(series)
		if s.admitSeries(ser, len(key), len(f.Buckets)) != nil {
			return ser
		}
		ser.metric = s.saved.restore(key, f.newMetric(lset))
		s.all[key] = ser
	}

	ser.idle = false
	s.bySet.Put(set, ser, 2*len(set.key))
	return ser
}

var errTooManySeries = fmt.Errorf("a metric of stage.metrics has %d series", maxSeries)

// admitSeries charges a new series, and reserves the memory that serving it takes for as long as it exists.
func (s *seriesStore) admitSeries(ser *series, keyBytes, buckets int) error {
	if len(s.all) >= maxSeries {
		s.memory.NoteRejectedSeries(errTooManySeries)
		return errTooManySeries
	}

	served := s.memory.ReserveForFlush()
	err := served.AdmitSeries(seriesBytes+4*keyBytes+8*buckets, seriesBytes+(buckets+1)*(768+4*keyBytes))
	if err == nil {
		runtime.AddCleanup(ser, (*memory.Reservation).Release, &served)
	}
	return err
}

// toMetricLabels returns the labels of a stream that are valid for a metric.
func toMetricLabels(lset telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(lset)
	lset.Range(func(l labels.Label) {
		isReserved := l.Name == "le" || l.Name == "component_id" || l.Name == "component_path"
		if isReserved || strings.HasPrefix(l.Name, "__") || !isValidLabelName(l.Name) {
			b.Del(l.Name)
		} else {
			b.Set(l.Name, telemetry.Text(l.Value))
		}
	})
	return b.Labels()
}

func (f *metricFamily) newMetric(lset telemetry.Labels) prometheus.Metric {
	constLabels := prometheus.Labels(lset.Map())
	help := telemetry.Text(f.Description)

	switch f.Kind {
	case Counter:
		return prometheus.NewCounter(prometheus.CounterOpts{Name: f.fullName, Help: help, ConstLabels: constLabels})
	case Gauge:
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: f.fullName, Help: help, ConstLabels: constLabels})
	}
	return prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:        f.fullName,
		Help:        help,
		ConstLabels: constLabels,
		Buckets:     f.Buckets,
	})
}

// epoch is the origin of series.changed. It makes that a reading of the monotonic clock.
var epoch = time.Now()

// update applies the metric's action with the operand n.
func (s *series) update(f *metricFamily, n float64, now time.Time) {
	s.changed.Store(int64(now.Sub(epoch)))
	switch m := s.metric.(type) {
	case nil:
		f.rejected.Inc()
	case prometheus.Gauge:
		switch f.Action {
		case "set":
			m.Set(n)
		case "dec", "sub":
			m.Sub(n)
		default:
			m.Add(n)
		}
	case prometheus.Counter:
		m.Add(n)
	case prometheus.Histogram:
		m.Observe(n)
	}
}

// A customCollector collects the metrics of all Metrics stages. It is registered once and survives
// reloads. It is an unchecked collector, because the label names depend on the lines.
type customCollector struct {
	memory *memory.Account

	mu       sync.Mutex
	families []*metricFamily
}

// setFamilies replaces the metrics. Compatible metrics keep their series.
func (c *customCollector) setFamilies(list []*metricFamily) {
	c.mu.Lock()
	defer c.mu.Unlock()

	var out []*metricFamily
	for _, f := range list {
		same := func(g *metricFamily) bool { return g.isCompatible(f) }
		if i := slices.IndexFunc(out, same); i >= 0 {
			f.store = out[i].store
			continue
		}

		if i := slices.IndexFunc(c.families, same); i >= 0 {
			f.store = c.families[i].store
		} else {
			f.store.memory = c.memory
		}
		out = append(out, f)
	}
	c.families = out
}

// close empties the collector, because an unchecked collector cannot be unregistered.
func (c *customCollector) close() { c.setFamilies(nil) }

// Describe is part of prometheus.Collector.
func (c *customCollector) Describe(chan<- *prometheus.Desc) {}

// Collect is part of prometheus.Collector. An idle series is exposed one last time, and then not
// until it changes again.
func (c *customCollector) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	families := c.families
	c.mu.Unlock()

	now := int64(time.Since(epoch))
	for _, f := range families {
		f.store.removeIdle(now)
		for _, m := range f.store.collect(now - int64(f.MaxIdleDuration)) {
			ch <- m
		}
	}
}

// collect returns the series that changed after since, or that were not yet idle at the previous
// call.
func (s *seriesStore) collect(since int64) (out []prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, ser := range s.all {
		idle := ser.changed.Load() < since
		if !idle || !ser.idle {
			out = append(out, ser.metric)
		}
		ser.idle = idle
		s.hasIdle = s.hasIdle || idle
	}
	return out
}

// deleteSeries removes the series for which shouldDelete is true. The caller must hold s.mu.
func (s *seriesStore) deleteSeries(shouldDelete func(key string, ser *series) bool) {
	for key, ser := range s.all {
		if shouldDelete(key, ser) {
			ser.removed.Store(true)
			delete(s.all, key)
		}
	}
}
