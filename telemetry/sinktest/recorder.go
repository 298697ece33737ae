// Package sinktest supports tests of telemetry.Sink. TestSink checks the contract of an
// implementation, and Recorder is an in-memory Sink for testing code that appends.
package sinktest

import (
	"context"
	"sync"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Point is one appended item: exactly one of a value, a histogram (H or FH) or an exemplar.
type Point struct {
	Series   string // labels as text
	Key      uint64 // of the batch; 0 if unknown
	T        int64  // Unix ms
	ST       int64  // start timestamp; 0: unknown
	V        float64
	H        *histogram.Histogram
	FH       *histogram.FloatHistogram
	Exemplar string // labels of the exemplar as text; empty for a value
}

// A Recorder is a Sink that keeps all points in memory. It is safe for concurrent use. The zero
// Recorder is not usable.
type Recorder struct {
	mu     sync.Mutex
	id     telemetry.SinkID
	epoch  telemetry.Epoch
	series []recordedSeries
	byText map[string]int
	points []Point
	fail   error
}

type recordedSeries struct {
	lset  labels.Labels
	md    telemetry.Metadata
	holds int
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder {
	r := &Recorder{id: telemetry.NewSinkID(), series: make([]recordedSeries, 1)}
	r.Change()
	return r
}

// Change starts a new epoch, in which the same labels get new handles.
func (r *Recorder) Change() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.epoch = telemetry.NextEpoch()
	r.byText = map[string]int{}
}

// Fail makes Append and Flush return err until it is called with nil.
func (r *Recorder) Fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail = err
}

// Points returns the appended points, in order.
func (r *Recorder) Points() []Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Point(nil), r.points...)
}

// Held returns the labels of the series that are held, with the number of
// holds on each.
func (r *Recorder) Held() map[string]int {
	r.mu.Lock()
	defer r.mu.Unlock()

	held := map[string]int{}
	for _, s := range r.series {
		if s.holds > 0 {
			held[s.lset.String()] += s.holds
		}
	}
	return held
}

// Metadata returns the latest metadata of the series lset.
func (r *Recorder) Metadata(lset labels.Labels) telemetry.Metadata {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.series[r.byText[lset.String()]].md
}

// Resolve returns a handle for every series that has labels.
func (r *Recorder) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	if lset.IsEmpty() {
		return telemetry.Dropped
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	text := lset.String()
	i, known := r.byText[text]
	if !known {
		i = len(r.series)
		r.series = append(r.series, recordedSeries{lset: lset.Copy()})
		r.byText[text] = i
	}

	r.series[i].holds++
	if md != nil {
		r.series[i].md = *md
	}
	return r.id.Handle(i)
}

// Epoch returns the epoch that the last Change started.
func (r *Recorder) Epoch() telemetry.Epoch {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.epoch
}

// Append records b.
func (r *Recorder) Append(b *telemetry.Batch) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.fail != nil {
		return r.fail
	}
	if b.Epoch != r.epoch {
		return telemetry.ErrEpoch
	}

	starts := map[int]int64{}
	for _, s := range b.Starts {
		starts[s.Index] = s.T
	}
	for i, s := range b.Samples {
		r.addLocked(s.Handle, Point{Key: b.Key, T: s.T, V: s.V, ST: starts[i]})
	}

	for _, s := range b.Histograms {
		p := Point{Key: b.Key, T: s.T, ST: s.ST}
		if s.H != nil {
			p.H = s.H.Copy()
		} else {
			p.FH = s.FH.Copy()
		}
		r.addLocked(s.Handle, p)
	}

	for _, s := range b.Exemplars {
		e := s.Exemplar
		r.addLocked(s.Handle, Point{Key: b.Key, T: e.Ts, V: e.Value, Exemplar: e.Labels.String()})
	}
	return nil
}

// addLocked adds p to the series h, if that is held.
func (r *Recorder) addLocked(h telemetry.Handle, p Point) {
	i, ours := r.id.Index(h)
	if !ours || i >= len(r.series) || r.series[i].holds == 0 {
		return
	}
	p.Series = r.series[i].lset.String()
	r.points = append(r.points, p)
}

// Flush only returns the error set by Fail.
func (r *Recorder) Flush(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.fail
}

// Release releases holds, and removes series that have none left.
func (r *Recorder) Release(handles []telemetry.Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, h := range handles {
		i, ours := r.id.Index(h)
		if !ours || i >= len(r.series) || r.series[i].holds == 0 {
			continue
		}

		s := &r.series[i]
		s.holds--
		if s.holds == 0 && r.byText[s.lset.String()] == i {
			delete(r.byText, s.lset.String())
		}
	}
}
