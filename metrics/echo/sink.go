// Package echo provides a sink that prints samples, for debugging a pipeline.
//
// Each batch is printed immediately, in the Prometheus text format or in OpenMetrics, with its
// timestamps. Staleness markers and native histograms, which these formats cannot express, are
// printed as comments.
//
// Invariant: text from targets cannot control the terminal: control characters are printed as
// Unicode control pictures.
//
// Invariant: the lines of different batches are not interleaved.
package echo

import (
	"bufio"
	"context"
	"io"
	"sync"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A Format is an output format.
type Format string

// Formats.
const (
	Text        Format = "text"        // Prometheus text, version 0.0.4
	OpenMetrics Format = "openmetrics" // version 1.0.0
)

// A Sink prints samples. It is safe for concurrent use.
type Sink struct {
	id    telemetry.SinkID
	epoch telemetry.Epoch

	mu       sync.Mutex
	out      *bufio.Writer
	format   Format
	byLabels map[telemetry.Labels]int // index into series
	series   []seriesEntry
	free     []int // unused indexes into series
}

// A seriesEntry is a resolved series with its reference count.
type seriesEntry struct {
	labels telemetry.Labels
	md     telemetry.Metadata // zero if unknown
	holds  int
}

// New returns a Sink that prints to w.
func New(w io.Writer, f Format) *Sink {
	return &Sink{
		id:       telemetry.NewSinkID(),
		epoch:    telemetry.NextEpoch(),
		out:      bufio.NewWriter(w),
		format:   f,
		byLabels: map[telemetry.Labels]int{},
	}
}

// SetFormat changes the format of later batches.
func (s *Sink) SetFormat(f Format) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.format = f
}

// Epoch never changes: there are no rules here.
func (s *Sink) Epoch() telemetry.Epoch { return s.epoch }

// Resolve accepts every series.
func (s *Sink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	md = aggregation.WithoutHint(md)

	s.mu.Lock()
	defer s.mu.Unlock()

	i, have := s.byLabels[lset]
	if !have {
		i = s.addLocked(lset.Copy())
	}

	entry := &s.series[i]
	entry.holds++
	if md != nil {
		entry.md = *md
	}
	return s.id.Handle(i + 1)
}

// addLocked adds a series and returns its index. The caller must hold mu.
func (s *Sink) addLocked(lset telemetry.Labels) int {
	i := len(s.series)
	if n := len(s.free); n > 0 {
		i = s.free[n-1]
		s.free = s.free[:n-1]
		s.series[i] = seriesEntry{labels: lset}
	} else {
		s.series = append(s.series, seriesEntry{labels: lset})
	}

	s.byLabels[lset] = i
	return i
}

// Release releases holds, and removes series that have none left.
func (s *Sink) Release(handles []telemetry.Handle) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, h := range handles {
		entry := s.lookupLocked(h)
		if entry == nil {
			continue
		}

		entry.holds--
		if entry.holds == 0 {
			i, _ := s.id.Index(h)
			delete(s.byLabels, entry.labels)
			s.free = append(s.free, i-1)
			*entry = seriesEntry{}
		}
	}
}

// lookupLocked returns the series of a handle, or nil if it is not held. The caller must hold mu.
func (s *Sink) lookupLocked(h telemetry.Handle) *seriesEntry {
	i, ours := s.id.Index(h)
	if !ours || i < 1 || i > len(s.series) || s.series[i-1].holds == 0 {
		return nil
	}
	return &s.series[i-1]
}

// Append prints the batch and returns any error of the writer.
func (s *Sink) Append(b *telemetry.Batch) error {
	if b.Epoch != s.epoch {
		return telemetry.ErrEpoch
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	exemplars := map[telemetry.Handle]*exemplar.Exemplar{}
	for i := range b.Exemplars {
		exemplars[b.Exemplars[i].Handle] = &b.Exemplars[i].Exemplar
	}

	p := printer{w: s.out, format: s.format}
	for _, v := range b.Samples {
		if entry := s.lookupLocked(v.Handle); entry != nil {
			p.writeMetadata(entry)
			p.writeSample(entry.labels, v, exemplars[v.Handle])
		}
	}

	for _, h := range b.Histograms {
		if entry := s.lookupLocked(h.Handle); entry != nil {
			p.writeMetadata(entry)
			p.writeHistogram(entry.labels, h)
		}
	}

	p.endBatch()
	return s.out.Flush()
}

// Flush is a no-op, because Append prints immediately.
func (s *Sink) Flush(context.Context) error { return nil }

// nameOf returns the metric name of a series.
func nameOf(lset telemetry.Labels) string { return lset.Get(model.MetricNameLabel) }
