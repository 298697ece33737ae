package volume

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A SurveyQuery asks for all metrics, for the series that would remain after some Removals, or for the
// Schedules of the scrapes.
type SurveyQuery struct {
	Selector  string    `json:"selector,omitempty"`
	Component string    `json:"component,omitempty"` // the sending component; empty: all
	Removals  []Removal `json:"removals,omitempty"`
	Schedules bool      `json:"schedules,omitempty"`
}

// A Schedule is an interval at which a component scrapes some targets of a job.
type Schedule struct {
	Component string        `json:"component"`
	Job       string        `json:"job"`
	Interval  time.Duration `json:"interval"`

	TimedInstance string `json:"timedInstance,omitempty"` // see Snapshot.TimedInstances
}

// A Removal is a set of labels that a rule might remove from a metric.
type Removal struct {
	Metric  string   `json:"metric"`
	Without []string `json:"without"`
}

// MaxRemovals limits the Removals of a query. A node responds with up to 20 kB for each.
const MaxRemovals = 200

// A Survey is the response to a SurveyQuery, for one Snapshot or for several. Unlike a FamilyCount, it
// includes aggregates.
type Survey struct {
	Series    int64              `json:"series"`
	Metrics   map[string]*Metric `json:"metrics,omitempty"`   // by name
	Remaining []sketch           `json:"remaining,omitempty"` // for each Removal
	Distinct  sketch             `json:"distinct,omitempty"`  // of all series, with Metrics
	Schedules []Schedule         `json:"schedules,omitempty"` // may have duplicates
}

// A Metric describes the series with one name.
type Metric struct {
	Series     int64             `json:"series"`
	HasOutputs bool              `json:"hasOutputs,omitempty"` // some are aggregates
	IsGauge    bool              `json:"isGauge,omitempty"`    // see Snapshot.Gauges
	IsTimed    bool              `json:"isTimed,omitempty"`    // some are from Snapshot.TimedInstances
	Jobs       []string          `json:"jobs"`                 // sorted; "" for series without a job
	Buckets    map[string]int64  `json:"buckets,omitempty"`    // the series with each value of le
	Labels     map[string]uint64 `json:"labels"`               // the hash of the only value, or severalValues
}

// severalValues is not the hash of any label, because those are odd.
const severalValues = 0

// Varies reports whether a label has several values.
func (m *Metric) Varies(label string) bool {
	hash, ok := m.Labels[label]
	return ok && hash == severalValues
}

// MayMatch reports whether some series have the label of a matcher. It compares only the values of job.
func (m *Metric) MayMatch(matcher *labels.Matcher) bool {
	switch matcher.Name {
	case model.JobLabel:
		return slices.ContainsFunc(m.Jobs, matcher.Matches)
	case model.BucketLabel:
		return len(m.Buckets) > 0
	}

	_, hasLabel := m.Labels[matcher.Name]
	return hasLabel || len(m.Labels) >= maxSurveyedLabels
}

// A faulty client can put IDs into names of metrics or labels, or into le. These limits keep the survey of
// such series small. No rule is proposed for what they leave out.
const (
	maxSurveyedMetrics = 20_000 // the largest of a snapshot
	maxSurveyedLabels  = 100    // of a metric
	maxSurveyedBuckets = 200    // of a metric
)

func newMetric() *Metric { return &Metric{Buckets: map[string]int64{}, Labels: map[string]uint64{}} }

func (m *Metric) addLabel(name string, hash uint64) {
	known, ok := m.Labels[name]
	switch {
	case !ok && len(m.Labels) < maxSurveyedLabels:
		m.Labels[name] = hash
	case known != hash && known != severalValues:
		m.Labels[name] = severalValues
	}
}

func (m *Metric) addBucket(bound string, series int64) {
	if m.Buckets[bound] > 0 || len(m.Buckets) < maxSurveyedBuckets {
		m.Buckets[bound] += series
	}
}

func (m *Metric) addJob(job string) {
	if i, ok := slices.BinarySearch(m.Jobs, job); !ok {
		m.Jobs = slices.Insert(m.Jobs, i, job)
	}
}

func (m *Metric) add(other *Metric) {
	m.Series += other.Series
	m.HasOutputs = m.HasOutputs || other.HasOutputs
	m.IsGauge = m.IsGauge || other.IsGauge
	m.IsTimed = m.IsTimed || other.IsTimed

	for _, job := range other.Jobs {
		m.addJob(job)
	}
	for bound, series := range other.Buckets {
		m.addBucket(bound, series)
	}
	for name, hash := range other.Labels {
		m.addLabel(name, hash)
	}
}

// Add adds another response to the same query.
func (s *Survey) Add(other Survey) {
	s.Series += other.Series
	s.Distinct = newSketch(slices.Concat(s.Distinct, other.Distinct))
	s.Schedules = append(s.Schedules, other.Schedules...)

	if s.Metrics == nil {
		s.Metrics = map[string]*Metric{}
	}
	for name, m := range other.Metrics {
		if s.Metrics[name] == nil {
			s.Metrics[name] = newMetric()
		}
		s.Metrics[name].add(m)
	}

	for i, remaining := range other.Remaining {
		if i == len(s.Remaining) {
			s.Remaining = append(s.Remaining, nil)
		}
		s.Remaining[i] = newSketch(slices.Concat(s.Remaining[i], remaining))
	}
}

// CountDistinct returns Series without those that several nodes have, if they are many. The former owner
// of a target keeps its series for two intervals.
func (s Survey) CountDistinct() int64 { return CorrectCount(s.Series, s.Distinct.estimate()) }

// CorrectCount returns the estimated number of distinct series if it is clearly below the sum of the
// nodes, and otherwise that sum.
func CorrectCount(sum, distinct int64) int64 {
	const minShare = 0.9 // three times the error of a sketch
	if distinct > 0 && float64(distinct) < minShare*float64(sum) {
		return distinct
	}
	return sum
}

// CountRemaining returns the number of series that remain after the i-th Removal. Above 1,024 it is an
// estimate.
func (s Survey) CountRemaining(i int) int64 {
	if i >= len(s.Remaining) {
		return 0
	}
	return s.Remaining[i].estimate()
}

// Survey responds to a query, whose selector must be valid, for the series of a component.
func (s Snapshot) Survey(component string, q SurveyQuery) Survey {
	matchers, _ := selector.Parse(q.Selector)
	ofNames, ofSeries := SplitSelector(matchers)

	scan := surveyScan{
		rawScan: newRawScan(s, slices.Concat(ofNames, ofSeries)),
		names:   make([]string, s.Labels),
		texts:   map[string]string{},
		seed:    xxhash.Sum64String(component),
	}
	scan.listsAll = true

	if len(q.Removals) > 0 {
		return Survey{Remaining: scan.sketchRemaining(q.Removals)}
	}
	return scan.describeMetrics()
}

// A surveyScan reads the labels of all series without an allocation for each.
type surveyScan struct {
	*rawScan
	names []string          // by the number of a label
	texts map[string]string // see intern
	seed  uint64            // keeps the series of components apart
}

// intern returns the same string for equal texts.
func (s surveyScan) intern(text []byte) string {
	known, ok := s.texts[string(text)]
	if !ok {
		known = string(text)
		s.texts[known] = known
	}
	return known
}

func (s surveyScan) readName(id uint32) string {
	if s.names[id] == "" {
		name, _ := s.Label(id)
		s.names[id] = s.intern(name)
	}
	return s.names[id]
}

func (s surveyScan) internValue(id uint32) string {
	_, value := s.Label(id)
	return s.intern(value)
}

func (s surveyScan) describeMetrics() Survey {
	survey := Survey{Metrics: map[string]*Metric{}}
	sizes := map[uint32]int64{}
	var distinct sketchBuilder
	for name, ids := range s.listSeries() {
		survey.Series++
		sizes[name]++
		distinct.add(mixHash(s.seed + s.sumHashes(ids, nil)))
	}
	survey.Distinct = newSketch(distinct.hashes)

	largest := slices.SortedFunc(maps.Keys(sizes), func(a, b uint32) int { return cmp.Compare(sizes[b], sizes[a]) })
	metrics := map[uint32]*Metric{}
	for _, name := range largest[:min(len(largest), maxSurveyedMetrics)] {
		metrics[name] = newMetric()
		metrics[name].IsGauge = s.isGauge(s.readValue(name))
		survey.Metrics[s.readValue(name)] = metrics[name]
	}

	for name, ids := range s.listSeries() {
		if m := metrics[name]; m != nil {
			s.addSeries(m, ids)
		}
	}
	return survey
}

func (s surveyScan) addSeries(m *Metric, ids []uint32) {
	var job string
	var instance []byte
	for _, id := range ids {
		switch name := s.readName(id); name {
		case model.MetricNameLabel:
		case model.JobLabel:
			job = s.internValue(id)
		case model.BucketLabel:
			m.addBucket(s.internValue(id), 1)
		case model.InstanceLabel:
			_, instance = s.Label(id)
			fallthrough
		default:
			m.addLabel(name, s.hashes[id])
			m.HasOutputs = m.HasOutputs || s.isExcluded[id]
		}
	}

	m.Series++
	m.IsTimed = m.IsTimed || s.TimedInstances[job][string(instance)]
	m.addJob(job)
}

// sketchRemaining returns a sketch for each removal.
func (s surveyScan) sketchRemaining(removals []Removal) (sketches []sketch) {
	byMetric := map[string][]int{}
	for i, r := range removals {
		byMetric[r.Metric] = append(byMetric[r.Metric], i)
	}

	builders := make([]sketchBuilder, len(removals))
	for name, ids := range s.listSeries() {
		_, metric := s.Label(name)
		for _, i := range byMetric[string(metric)] {
			builders[i].add(mixHash(s.seed + s.sumHashes(ids, removals[i].Without)))
		}
	}

	for _, b := range builders {
		sketches = append(sketches, newSketch(b.hashes))
	}
	return sketches
}
