package volume

import (
	"cmp"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A Snapshot is a set of series whose labels are numbered.
type Snapshot struct {
	Size   int                                  // of Series
	Labels int                                  // all numbers are below it
	Label  func(id uint32) (name, value []byte) // only for numbers that a series has
	Series iter.Seq[[]uint32]                   // it may reuse the slice
	Gauges []string                             // the sorted names of declared gauges with a counter's suffix

	// TimedInstances has the targets whose samples have timestamps of their own, by job and instance.
	TimedInstances map[string]map[string]bool
}

func (s Snapshot) isGauge(name string) bool {
	_, ok := slices.BinarySearch(s.Gauges, name)
	return ok
}

// ReadLabels returns the labels with the given numbers.
func (s Snapshot) ReadLabels(ids ...uint32) labels.Labels {
	b := labels.NewScratchBuilder(len(ids))
	for _, id := range ids {
		name, value := s.Label(id)
		b.Add(string(name), string(value))
	}
	b.Sort()
	return b.Labels()
}

// A Sample is a random part of the series that a component sends on one node.
type Sample struct {
	Component string          `json:"component"`
	Total     int             `json:"total"`
	Series    []labels.Labels `json:"series"`
}

// DrawSample returns about n of the series, or all if there are fewer.
func (s Snapshot) DrawSample(n int) Sample {
	sample := Sample{Total: s.Size}
	random := rand.New(rand.NewPCG(1, 2))
	for ids := range s.Series {
		if random.IntN(s.Size) < n {
			sample.Series = append(sample.Series, s.ReadLabels(ids...))
		}
	}
	return sample
}

// A seriesScan counts the selected series of a Snapshot. It examines each label once, not once per series.
type seriesScan struct {
	Snapshot
	matchers []*labels.Matcher
	labels   []scannedLabel // by number
	targets  map[[2]uint32]int64
	total    int64
}

type scannedLabel struct {
	series   uint32
	required uint16 // the matchers of its name that reject a series without it
	role     uint8
	rejects  bool
}

// The roles of a scannedLabel. 0 marks one that is not examined yet.
const (
	jobRole = 1 + iota
	instanceRole
	otherRole
)

func (s *seriesScan) examineLabel(id uint32) *scannedLabel {
	l := &s.labels[id]
	if l.role != 0 {
		return l
	}

	name, value := s.Label(id)
	l.role = cmp.Or(uint8(1+slices.Index([]string{model.JobLabel, model.InstanceLabel}, string(name))), otherRole)

	for _, m := range s.matchers {
		if m.Name != string(name) {
			continue
		}
		l.rejects = l.rejects || !m.Matches(string(value))
		if !m.Matches("") {
			l.required++
		}
	}
	return l
}

// countRequired returns the number of matchers that reject a series without their label.
func (s *seriesScan) countRequired() int {
	return len(slices.DeleteFunc(slices.Clone(s.matchers), func(m *labels.Matcher) bool { return m.Matches("") }))
}

func (s *seriesScan) countSeries() {
	required := s.countRequired()
	for ids := range s.Series {
		if !s.isSelected(ids, required) {
			continue
		}

		var byRole [otherRole + 1]uint32 // the number of a label plus one
		for _, id := range ids {
			s.labels[id].series++
			byRole[s.labels[id].role] = id + 1
		}
		s.total++
		if byRole[jobRole] > 0 && byRole[instanceRole] > 0 {
			s.targets[[2]uint32{byRole[jobRole] - 1, byRole[instanceRole] - 1}]++
		}
	}
}

// listGroupings returns the groupings of the series tables.
func (b *Builder) listGroupings() []string {
	if b.query.By != "" {
		return []string{b.query.By}
	}
	return []string{ByMetric, model.JobLabel, ByTarget}
}

// AddSeries adds the selected series of a snapshot.
func (b *Builder) AddSeries(snapshot Snapshot) {
	s := seriesScan{
		Snapshot: snapshot,
		matchers: b.selector,
		labels:   make([]scannedLabel, snapshot.Labels),
		targets:  map[[2]uint32]int64{},
	}
	s.countSeries()

	names := labelTally{}
	for id, l := range s.labels {
		if l.series > 0 {
			name, value := s.Label(uint32(id))
			names.addValue(name, value, int64(l.series))
		}
	}
	delete(names, model.MetricNameLabel)
	names.addToBuilder(b, Series)

	for _, by := range b.listGroupings() {
		t := b.openTable(Series, by)
		t.total.Count += s.total

		switch by {
		case ByTarget:
			for ids, n := range s.targets {
				t.addRow(s.ReadLabels(ids[:]...), Amount{Count: n})
			}
		case ByMetric:
			names := s.addLargest(t, model.MetricNameLabel)
			s.addDetails(t, names[:min(len(names), maxDetailedMetrics)])
		default:
			s.addLargest(t, by)
		}
	}
}

// addLargest adds rows for the most frequent values of a label, which may have millions. It returns
// the numbers of all values, the most frequent first.
func (s *seriesScan) addLargest(t *table, label string) (ids []uint32) {
	for id, l := range s.labels {
		if l.series == 0 {
			continue
		}
		if name, _ := s.Label(uint32(id)); string(name) == label {
			ids = append(ids, uint32(id))
		}
	}

	slices.SortFunc(ids, func(a, b uint32) int { return cmp.Compare(s.labels[b].series, s.labels[a].series) })
	for _, id := range ids[:min(len(ids), 20*MaxRows)] {
		t.addRow(s.ReadLabels(id), Amount{Count: int64(s.labels[id].series)})
	}
	return ids
}

// Churn counts the series that begin and end. The zero value is ready, and is safe for concurrent use.
type Churn struct {
	metrics slidingWindow[string]
	targets slidingWindow[[2]string]
}

// An Origin has the labels by which Churn counts a series.
type Origin struct{ Metric, Job, Instance string }

// Add counts the Added and Ended of a.
func (c *Churn) Add(o Origin, a Amount) {
	now := time.Now()
	c.metrics.add(now, o.Metric, len(o.Metric), a)
	c.targets.add(now, [2]string{o.Job, o.Instance}, len(o.Job)+len(o.Instance), a)
}

// AddChurn adds changes to the tables by metric, job and target. It adds none if there is a
// selector, because the other labels of ended series are not known.
func (b *Builder) AddChurn(c *Churn) {
	metrics, total := c.metrics.readSums(b)
	targets, _ := c.targets.readSums(b)

	for _, by := range b.listGroupings() {
		switch t := b.openTable(Series, by); {
		case len(b.selector) > 0:
		case by == ByMetric:
			t.addTotalChange(total)
			for name, a := range metrics {
				t.addChange(a, model.MetricNameLabel, name)
			}
		case by == model.JobLabel:
			t.addTotalChange(total)
			for key, a := range targets {
				t.addChange(a, model.JobLabel, key[0])
			}
		case by == ByTarget:
			t.addTotalChange(total)
			for key, a := range targets {
				t.addChange(a, model.JobLabel, key[0], model.InstanceLabel, key[1])
			}
		}
	}
}

// addTotalChange adds the changes of all series, and marks the changes of t as known.
func (t *table) addTotalChange(a Amount) {
	t.total = t.total.plus(a)
	t.hasChanges = true
}

func (t *table) addChange(a Amount, namesAndValues ...string) {
	if a != (Amount{}) && !slices.Contains(namesAndValues, "") {
		t.addRow(labels.FromStrings(namesAndValues...), a)
	}
}
