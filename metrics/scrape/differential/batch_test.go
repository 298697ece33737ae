package differential

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
)

// A batch holds the unordered output of one scrape.
type batch struct {
	lines []line
}

// A line is one appended sample, exemplar or metadata update.
type line struct {
	series  string
	t       int64
	content string
}

func (b *batch) addSample(series string, t int64, v float64) {
	content := fmt.Sprint(v)
	switch {
	case value.IsStaleNaN(v):
		content = "stale"
	case math.IsNaN(v):
		content = fmt.Sprintf("NaN %x", math.Float64bits(v))
	}
	b.lines = append(b.lines, line{series, t, content})
}

func (b *batch) addHistogram(series string, t int64, h *histogram.Histogram, fh *histogram.FloatHistogram) {
	content := ""
	if h != nil {
		content = fmt.Sprintf("%d %s %v", h.Schema, h, h.CustomValues)
	} else {
		content = fmt.Sprintf("%d %s %v", fh.Schema, fh, fh.CustomValues)
	}
	b.lines = append(b.lines, line{series, t, content})
}

func (b *batch) addExemplar(series string, e exemplar.Exemplar) {
	b.lines = append(b.lines, line{series, e.Ts, fmt.Sprintf("exemplar %s %v", e.Labels, e.Value)})
}

func (b *batch) addMetadata(series, typ, unit, help string) {
	b.lines = append(b.lines, line{series, -1, fmt.Sprintf("metadata %s %q %q", typ, unit, help)})
}

// format returns the sorted lines. Timestamps are relative to that of up, except for explicit ones,
// which are below limit. The scrape duration is masked.
func (b *batch) format(limit int64) string {
	var scrapeTime int64
	for _, l := range b.lines {
		if strings.HasPrefix(l.series, `{__name__="up"`) && l.t > 0 {
			scrapeTime = l.t
		}
	}
	var out []string
	for _, l := range b.lines {
		if strings.HasPrefix(l.series, `{__name__="scrape_duration_seconds"`) && l.content != "stale" && l.t >= 0 {
			l.content = "some"
		}
		when := fmt.Sprintf("%+d", l.t-scrapeTime)
		if l.t < limit {
			when = fmt.Sprint(l.t)
		}
		out = append(out, fmt.Sprintf("%s %s @%s", l.series, l.content, when))
	}
	slices.Sort(out)
	return strings.Join(out, "\n")
}

// A batchRecorder collects batches.
type batchRecorder struct {
	mu      sync.Mutex
	batches []batch
}

func (r *batchRecorder) add(b batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.batches = append(r.batches, b)
}

// formatBatches returns the batches so far.
func (r *batchRecorder) formatBatches(limit int64) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make([]string, len(r.batches))
	for i := range r.batches {
		out[i] = r.batches[i].format(limit)
	}
	return out
}
