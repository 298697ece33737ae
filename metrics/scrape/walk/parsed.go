package walk

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/internal/protopage"
	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// An exemplarID tells an exemplar from the one before it.
type exemplarID struct {
	t    int64
	hash uint64 // of its labels
	v    float64
}

// A parserSample is one sample as a parser gives it.
type parserSample struct {
	text []byte
	t    int64 // exposition.NoTime: none
	v    float64
	h    *histogram.Histogram
	fh   *histogram.FloatHistogram
}

func (d *parserSample) isHistogram() bool { return d.h != nil || d.fh != nil }

// readWithParser walks a body with Prometheus' parser: in every format but text, and
// in text where samples depend on more than their own line.
func (w *Walk) readWithParser(body []byte, contentType string) error {
	p, err := textparse.New(body, contentType, nil, w.parserOptions())
	if p == nil {
		return err
	}
	return w.readEntries(p, body)
}

// readEntries walks all entries of a parser for body.
func (w *Walk) readEntries(p textparse.Parser, body []byte) error {
	w.family.parsed = &telemetry.Metadata{}
	protoParser, _ := p.(*protopage.Parser)
	for {
		if protoParser != nil {
			w.readKnownNumbers(protoParser)
		}
		kind, err := p.Next()
		if errors.Is(err, io.EOF) {
			w.cacheLinesBefore(nil)
			return nil
		}
		if err != nil {
			return w.annotateParserError(body, nil, err)
		}
		switch kind {
		case textparse.EntryType, textparse.EntryHelp, textparse.EntryUnit:
			w.readMetaEntry(p, kind)
		case textparse.EntrySeries, textparse.EntryHistogram:
			if text, err := w.readSampleEntry(p, kind); err != nil {
				return w.annotateParserError(body, text, err)
			}
		}
	}
}

// parserOptions says what the parser makes of histograms and start timestamps.
func (w *Walk) parserOptions() textparse.ParserOptions {
	cfg := w.rules
	return textparse.ParserOptions{
		EnableTypeAndUnitLabels:                 cfg.TypeAndUnitLabels,
		IgnoreNativeHistograms:                  !w.target.Native,
		ConvertClassicHistogramsToNHCB:          w.target.NHCB,
		KeepClassicOnClassicAndNativeHistograms: w.target.Classic,
		OpenMetricsSkipSTSeries:                 cfg.StartTimestamps,
		FallbackContentType:                     cfg.DefaultType,
	}
}

// readMetaEntry takes one entry of metadata. The parser gives type, help and unit
// of a family one after another; they add up until another family begins.
func (w *Walk) readMetaEntry(p textparse.Parser, kind textparse.Entry) {
	if !w.rules.HonorMetadata {
		return
	}
	f := &w.family
	var name, text []byte
	var metric model.MetricType
	switch kind {
	case textparse.EntryType:
		name, metric = p.Type()
		text = []byte(metric)
	case textparse.EntryHelp:
		name, text = p.Help()
	default:
		name, text = p.Unit()
	}
	md := *f.parsed
	if string(name) != md.Family {
		md = telemetry.Metadata{Family: string(name), Type: model.MetricTypeUnknown}
		f.changed = ""
	}
	switch kind {
	case textparse.EntryType:
		md.Type = metric
	case textparse.EntryHelp:
		md.Help = string(text)
	default:
		md.Unit = string(text)
	}
	f.parsed = &md
	if w.cursor.isActive() {
		return // the line is noted as it is
	}
	line := slices.Concat([]byte{byte(kind)}, name, []byte{0xFF}, text)
	if !w.cacheMetaLine(line, meta) {
		f.changed = md.Family
	}
}

// readSampleEntry takes one sample with all that hangs on it: its start timestamp
// and its exemplars. A histogram that cannot be reduced to the limits is counted
// and left out; the scrape fails at its end. It returns the text of the series.
func (w *Walk) readSampleEntry(p textparse.Parser, kind textparse.Entry) (text []byte, err error) {
	w.Total++
	d := currentSample(p, kind)
	w.cacheLinesBefore(d.text)
	if kind == textparse.EntryHistogram && !d.isHistogram() {
		return d.text, fmt.Errorf("parse histogram %q: it is empty", d.text)
	}
	e, isNew, err := w.findOrResolve(d.text, func() (lset telemetry.Labels) {
		p.Labels(&lset)
		return lset
	})
	if e == nil {
		return d.text, err
	}
	if d.isHistogram() && !w.reduceHistogram(&d) && e.handle != telemetry.Dropped {
		w.BucketLimit = true
		w.Added++
		return d.text, nil
	}
	h := e.handle
	last := w.findLastWrite(h)
	at, ok := w.admitSample(e, d.t)
	if !ok {
		w.recordRejectedEntry(p, d.text)
		return d.text, nil
	}
	if isNew {
		w.SeriesAdded++
	}
	if w.rules.StartTimestamps {
		w.appendWithStart(h, at, p.StartTimestamp(), last, &d)
	} else {
		w.appendSample(h, at, 0, &d)
	}
	w.appendExemplars(p, h, at, d.isHistogram())
	return d.text, nil
}

// currentSample returns the sample that the parser is at.
func currentSample(p textparse.Parser, kind textparse.Entry) parserSample {
	var d parserSample
	var t *int64
	if kind == textparse.EntryHistogram {
		d.text, t, d.h, d.fh = p.Histogram()
	} else {
		d.text, t, d.v = p.Series()
	}
	d.t = exposition.NoTime
	if t != nil {
		// A number of seconds that is too large comes as the least one of ms.
		if d.t = *t; d.t == exposition.NoTime {
			d.t = math.MaxInt64
		}
	}
	return d
}

// appendSample appends the datum; st is its start timestamp or 0.
func (w *Walk) appendSample(h telemetry.Handle, t, st int64, d *parserSample) {
	b := &w.batch
	if d.isHistogram() {
		b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: h, T: t, ST: st, H: d.h, FH: d.fh})
		return
	}
	if st != 0 {
		b.Starts = append(b.Starts, telemetry.Start{Index: len(b.Samples), T: st})
	}
	b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: t, V: d.v})
}

// findLastWrite returns a time before which nobody can still want to write the series
// of h: its last sample, or the target's last scrape, or one interval before
// this one if there was none.
func (w *Walk) findLastWrite(h telemetry.Handle) int64 {
	if last, ok := w.memory.timestamps[h]; ok {
		return last
	}
	if w.memory.lastT != 0 {
		return w.memory.lastT
	}
	return w.now - w.target.Interval.Milliseconds()
}

// appendWithStart appends the datum with its start timestamp st, and before it a zero
// sample at that time if the series began after last: so the receiver sees the
// first increase, and never a sample that is older than one it has.
func (w *Walk) appendWithStart(h telemetry.Handle, t, st, last int64, d *parserSample) {
	if st > last && st < t {
		var zero parserSample
		zero.h, zero.fh = telemetry.ZeroHistogram(d.h, d.fh)
		w.appendSample(h, st, 0, &zero)
	}
	w.appendSample(h, t, st, d)
}

// reduceHistogram merges buckets of the histogram until it keeps the limits, and
// reports whether it does.
func (w *Walk) reduceHistogram(d *parserSample) bool {
	l := &w.rules.Limits
	limit, schema := int(l.Buckets), l.maxSchema()
	if d.h != nil {
		return reduceSchema(d.h, &d.h.Schema, schema, func() bool {
			return limit == 0 || len(d.h.PositiveBuckets)+len(d.h.NegativeBuckets) <= limit
		})
	}
	return reduceSchema(d.fh, &d.fh.Schema, schema, func() bool {
		return limit == 0 || len(d.fh.PositiveBuckets)+len(d.fh.NegativeBuckets) <= limit
	})
}

// reduceSchema lowers the schema of h to most, and further until fits.
func reduceSchema(h interface{ ReduceResolution(int32) error }, schema *int32, maxSchema int32, fits func() bool) bool {
	if !histogram.IsExponentialSchema(*schema) {
		return fits()
	}
	if *schema > maxSchema && h.ReduceResolution(maxSchema) != nil {
		return false
	}
	for !fits() {
		if *schema <= histogram.ExponentialSchemaMin || h.ReduceResolution(*schema-1) != nil {
			return false
		}
	}
	return true
}

// appendExemplars appends the exemplars of the sample that the parser is at, in
// order, without those that the series had at its last scrape.
func (w *Walk) appendExemplars(p textparse.Parser, h telemetry.Handle, t int64, ofHistogram bool) {
	e, list := &w.example, w.examples[:0]
	for {
		if *e = (exemplar.Exemplar{}); !p.Exemplar(e) {
			break
		}
		if !e.HasTs && ofHistogram {
			continue // cannot be told from the same one seen before
		}
		if !e.HasTs {
			e.Ts = t
		}
		list = append(list, *e)
	}
	if len(list) == 0 {
		return
	}
	slices.SortFunc(list, exemplar.Compare)
	rejected := 0
	for _, e := range list {
		if !w.appendExemplar(h, e) {
			rejected++
		}
	}
	if rejected == len(list) {
		w.ExemplarsOutOfOrder += rejected
	}
	clear(list)
	w.examples = list
}

// isExemplarTooLong reports whether the labels of an exemplar have more characters than
// OpenMetrics allows: receivers refuse it.
func isExemplarTooLong(lset labels.Labels) bool {
	n := 0
	lset.Range(func(l labels.Label) { n += utf8.RuneCountInString(l.Name) + utf8.RuneCountInString(l.Value) })
	return n > exemplar.ExemplarMaxLabelSetLength
}

// appendExemplar appends e unless it repeats the latest of the series, or has too long
// labels. It returns false if e is older than the latest.
func (w *Walk) appendExemplar(h telemetry.Handle, e exemplar.Exemplar) bool {
	if isExemplarTooLong(e.Labels) {
		return true
	}
	id := exemplarID{t: e.Ts, hash: e.Labels.Hash(), v: e.Value}
	last, ok := w.marked[h]
	if !ok {
		last, ok = w.memory.exemplars[h]
	}
	if ok {
		same := last.hash == id.hash && last.v == id.v && (last.t == id.t || !e.HasTs)
		if same {
			return true
		}
		if id.t < last.t {
			return false
		}
	}
	w.marked[h] = id
	w.batch.Exemplars = append(w.batch.Exemplars, telemetry.ExemplarSample{Handle: h, Exemplar: e})
	return true
}
