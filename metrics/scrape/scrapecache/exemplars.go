package scrapecache

import (
	"slices"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/telemetry"
)

// An exemplarID distinguishes an exemplar from the previous one of its series.
type exemplarID struct {
	t    int64
	hash uint64 // of its labels
	v    float64
}

// An exemplarFilter drops repeated, out-of-order and oversized exemplars.
type exemplarFilter struct {
	latest  map[telemetry.Handle]exemplarID // appended in this pass
	current exemplar.Exemplar               // filled by the parser; a local variable would escape
	pending []exemplar.Exemplar             // of the current sample
}

func newExemplarFilter() exemplarFilter {
	return exemplarFilter{latest: map[telemetry.Handle]exemplarID{}}
}

func (f *exemplarFilter) discardPass() { clear(f.latest) }

// readExemplars reads the exemplars of the parser's current sample, whose timestamp is t. It reports
// whether there are any for appendPending.
func (f *exemplarFilter) readExemplars(p textparse.Parser, t int64, ofHistogram bool) bool {
	e := &f.current
	f.pending = f.pending[:0]
	for {
		*e = exemplar.Exemplar{}
		if !p.Exemplar(e) {
			return len(f.pending) > 0
		}

		if !e.HasTs && ofHistogram {
			continue // indistinguishable from a repetition
		}
		if !e.HasTs {
			e.Ts = t
		}
		f.pending = append(f.pending, *e)
	}
}

// appendPending appends the new exemplars of the series h, in order. It returns the number of pending
// exemplars if all are out of order, and otherwise 0.
func (f *exemplarFilter) appendPending(b *batchBuilder, m *Cache, h telemetry.Handle) (outOfOrder int) {
	slices.SortFunc(f.pending, exemplar.Compare)
	for _, e := range f.pending {
		if !f.appendExemplar(b, m, h, e) {
			outOfOrder++
		}
	}
	clear(f.pending)

	if outOfOrder < len(f.pending) {
		return 0
	}
	return outOfOrder
}

// appendExemplar appends e unless it repeats the latest exemplar of the series or its labels are
// too long. It returns false if e is out of order.
func (f *exemplarFilter) appendExemplar(b *batchBuilder, m *Cache, h telemetry.Handle, e exemplar.Exemplar) bool {
	if isExemplarTooLong(e.Labels) {
		return true
	}

	id := exemplarID{t: e.Ts, hash: e.Labels.Hash(), v: e.Value}
	last, ok := f.latest[h]
	if !ok {
		last, ok = m.exemplars[h]
	}

	if ok {
		isSameTime := last.t == id.t || !e.HasTs
		if last.hash == id.hash && last.v == id.v && isSameTime {
			return true
		}
		if id.t < last.t {
			return false
		}
	}

	f.latest[h] = id
	b.Exemplars = append(b.Exemplars, telemetry.ExemplarSample{Handle: h, Exemplar: e})
	return true
}

// isExemplarTooLong reports whether the labels of an exemplar exceed the OpenMetrics limit.
// Receivers reject such exemplars.
func isExemplarTooLong(lset labels.Labels) bool {
	n := 0
	lset.Range(func(l labels.Label) { n += utf8.RuneCountInString(l.Name) + utf8.RuneCountInString(l.Value) })
	return n > exemplar.ExemplarMaxLabelSetLength
}
