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

	"github.com/divvy-collector/divvy/internal/cache"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// Metrics count lines, and what is in them, by the labels that they have.
type Metrics struct{ List []Metric }

// Kinds of metrics.
const (
	Counter   = "counter"
	Gauge     = "gauge"
	Histogram = "histogram"
)

// Metric is one of them.
type Metric struct {
	Kind            string
	Name            string
	Prefix          string
	Description     string
	Source          string // the value that counts; "": that with the name of the metric
	Value           string // what it has to be; "": anything
	Action          string // inc and add; for gauges also dec, sub and set
	MatchAll        bool   // for counters: each line counts
	CountEntryBytes bool   // … with its length
	Buckets         []float64
	MaxIdleDuration time.Duration // series that did not change for so long are removed
}

func (s Metrics) names(n *names) {
	for _, m := range s.List {
		n.reads(or(m.Source, m.Name))
	}
}

func (s Metrics) compile(b *builder) error {
	if len(s.List) == 0 {
		return errors.New("there is no metric: write a metric.counter, metric.gauge or metric.histogram")
	}
	var err error
	d := remembered(b, func() (d *measure) {
		d, err = s.measure(b)
		return d
	})
	b.add(d)
	return err
}

// measure adds the metrics to those of b.
func (s Metrics) measure(b *builder) (*measure, error) {
	d := &measure{}
	for _, m := range s.List {
		if err := m.check(); err != nil {
			return nil, fmt.Errorf("metric.%s %q: %w", m.Kind, m.Name, err)
		}
		f := &family{Metric: m, slot: b.slot(or(m.Source, m.Name)), full: or(m.Prefix, defaultPrefix) + m.Name, store: newStore()}
		for _, other := range b.families {
			if other.full == f.full && !other.same(f) {
				return nil, fmt.Errorf("metric.%s %q: there is a metric with this name and another kind or other buckets; give it a name of its own", m.Kind, m.Name)
			}
		}
		if b.p != nil {
			f.refused = b.p.metrics.refused.WithLabelValues(f.full)
		}
		b.families = append(b.families, f)
		d.list = append(d.list, f)
	}
	return d, nil
}

const defaultPrefix = "loki_process_custom_"

// check reports what is wrong with a metric.
func (m *Metric) check() error {
	actions := map[string][]string{Counter: {"inc", "add"}, Gauge: {"inc", "dec", "set", "add", "sub"}, Histogram: {""}}[m.Kind]
	switch {
	case m.Name == "":
		return errors.New("name is empty")
	case !legal(strings.ReplaceAll(or(m.Prefix, defaultPrefix)+m.Name, ":", "_")):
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

// measure is Metrics, compiled.
type measure struct{ list []*family }

func (s *measure) do(l *line) verdict {
	for _, f := range s.list {
		if n, ok := f.amount(l); ok {
			f.store.of(f, l.set).add(f, n, l.w.now())
		}
	}
	return next
}

// A family is one metric with the series that it has. Those survive a reload.
type family struct {
	Metric
	full    string
	slot    int
	store   *store
	refused prometheus.Counter // values that it cannot have
}

// same reports whether series of f can go on as those of g.
func (f *family) same(g *family) bool {
	return f.full == g.full && f.Kind == g.Kind && slices.Equal(f.Buckets, g.Buckets)
}

// amount returns by how much a line changes the metric; false: not at all.
func (f *family) amount(l *line) (float64, bool) {
	if f.MatchAll {
		if f.Action == "inc" {
			return 1, true
		}
		return float64(len(l.entry.Line)), f.CountEntryBytes
	}
	v := l.get(f.slot)
	if v.kind <= null || f.Value != "" && f.Value != string(v.text) {
		return 0, false
	}
	if f.Action == "inc" || f.Action == "dec" {
		return 1, true
	}
	n, ok := amountOf(v)
	if !ok || f.Kind == Counter && n < 0 {
		f.refused.Inc()
		return 0, false
	}
	return n, true
}

// amountOf returns a value as a number: durations are seconds.
func amountOf(v *value) (float64, bool) {
	if v.kind == boolean {
		return float64(len("false") - len(v.text)), true
	}
	if n, err := strconv.ParseFloat(string(v.text), 64); err == nil {
		return n, n-n == 0 // neither infinite nor no number
	}
	d, err := time.ParseDuration(string(v.text))
	return d.Seconds(), err == nil
}

// maxSeries is how many series a metric has, at most. Beyond it new ones are not counted.
const maxSeries = 20_000

// seriesBytes is the memory of a series without its labels and buckets.
const seriesBytes = 1 << 10

// store has the series of a family.
type store struct {
	mu      sync.Mutex
	all     map[string]*series // by labels
	known   *cache.Cache[*labelSet, *series]
	memory  *memory.Account
	hasIdle bool // a collection has found idle series since they were last removed
}

func newStore() *store {
	return &store{all: map[string]*series{}, known: cache.New[*labelSet, *series](maxSets, maxSetBytes)}
}

// A series is a metric with certain labels.
type series struct {
	metric  prometheus.Metric // nil: there are too many
	changed atomic.Int64      // Unix ns
	idle    bool              // it is not shown; store.mu guards it
	gone    atomic.Bool       // it was removed
}

// longIdle is how long a series that is not shown is remembered: when it changes again it goes on
// where it was, so that increase() finds also what happens once an hour.
const longIdle = 24 * time.Hour

// of returns the series of lines with certain labels.
func (s *store) of(f *family, set *labelSet) *series {
	s.mu.Lock()
	defer s.mu.Unlock()
	if one, ok := s.known.Get(set); ok && !one.gone.Load() {
		return one
	}
	lset := measured(set.stream.Labels)
	key := lset.String()
	one := s.all[key]
	if one == nil {
		if len(s.all) >= maxSeries && s.hasIdle {
			s.hasIdle = false
			s.forget(func(one *series) bool { return one.idle })
		}
		if one = new(series); s.admit(one, len(key), len(f.Buckets)) != nil {
			return one
		}
		one.metric = f.newMetric(lset)
		s.all[key] = one
	}
	s.known.Put(set, one, 2*len(set.key))
	return one
}

var errTooManySeries = fmt.Errorf("a metric of stage.metrics has %d series", maxSeries)

// admit charges a new series, and reserves the memory that serving it takes for as long as it exists.
func (s *store) admit(one *series, keyBytes, buckets int) error {
	if len(s.all) >= maxSeries {
		s.memory.NoteRejectedSeries(errTooManySeries)
		return errTooManySeries
	}
	served := s.memory.ReserveForFlush()
	err := served.AdmitSeries(seriesBytes+4*keyBytes+8*buckets, seriesBytes+(buckets+1)*(768+4*keyBytes))
	if err == nil {
		runtime.AddCleanup(one, (*memory.Reservation).Release, &served)
	}
	return err
}

// measured returns the labels that metrics have, of those of a stream.
func measured(lset telemetry.Labels) telemetry.Labels {
	b := labels.NewBuilder(lset)
	lset.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") || !legal(l.Name) || l.Name == "le" || l.Name == "component_id" || l.Name == "component_path" {
			b.Del(l.Name)
		} else {
			b.Set(l.Name, telemetry.Text(l.Value))
		}
	})
	return b.Labels()
}

// newMetric returns a metric that was not changed yet.
func (f *family) newMetric(lset telemetry.Labels) prometheus.Metric {
	with, help := prometheus.Labels(lset.Map()), telemetry.Text(f.Description)
	switch f.Kind {
	case Counter:
		return prometheus.NewCounter(prometheus.CounterOpts{Name: f.full, Help: help, ConstLabels: with})
	case Gauge:
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: f.full, Help: help, ConstLabels: with})
	}
	return prometheus.NewHistogram(prometheus.HistogramOpts{Name: f.full, Help: help, ConstLabels: with, Buckets: f.Buckets})
}

// add changes the series.
func (s *series) add(f *family, n float64, now time.Time) {
	s.changed.Store(now.UnixNano())
	switch m := s.metric.(type) {
	case nil:
		f.refused.Inc()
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

// custom collects the metrics of all stages. It is registered once, whatever is reloaded,
// and says beforehand of nothing that it will come, since labels are those of lines.
type custom struct {
	memory *memory.Account

	mu       sync.Mutex
	families []*family
}

// use replaces the metrics. Those that were there go on.
func (c *custom) use(list []*family) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []*family
	for _, f := range list {
		same := func(g *family) bool { return g.same(f) }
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

// close ends it: it cannot be unregistered, but it has nothing any more.
func (c *custom) close() { c.use(nil) }

// Describe is part of prometheus.Collector.
func (c *custom) Describe(chan<- *prometheus.Desc) {}

// Collect is part of prometheus.Collector. What has not changed for long is shown once
// more, and then when it changes again.
func (c *custom) Collect(ch chan<- prometheus.Metric) {
	c.mu.Lock()
	families := c.families
	c.mu.Unlock()
	now := time.Now().UnixNano()
	for _, f := range families {
		for _, m := range f.store.collect(now - int64(f.MaxIdleDuration)) {
			ch <- m
		}
		f.store.mu.Lock()
		f.store.forget(func(one *series) bool { return one.idle && one.changed.Load() < now-int64(longIdle) })
		f.store.mu.Unlock()
	}
}

// collect returns the series that have changed since, and those that were shown the last time.
func (s *store) collect(since int64) (out []prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.all {
		idle := one.changed.Load() < since
		if !idle || !one.idle {
			out = append(out, one.metric)
		}
		one.idle, s.hasIdle = idle, s.hasIdle || idle
	}
	return out
}

// forget removes the series that which chooses. The caller holds s.mu.
func (s *store) forget(which func(*series) bool) {
	for key, one := range s.all {
		if which(one) {
			one.gone.Store(true)
			delete(s.all, key)
		}
	}
}
