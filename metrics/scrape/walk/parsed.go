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

// An exemplarID distinguishes an exemplar from the previous one of its series.
type exemplarID struct {
	t    int64
	hash uint64 // of its labels
	v    float64
}

// A parserSample is a float or histogram sample returned by a parser.
type parserSample struct {
	text []byte
	t    int64 // exposition.NoTime: none
	v    float64
	h    *histogram.Histogram
	fh   *histogram.FloatHistogram
}

func (d *parserSample) isHistogram() bool { return d.h != nil || d.fh != nil }

// readWithParser reads body with Prometheus' parser, which supports all formats and options.
func (w *Walk) readWithParser(body []byte, contentType string) error {
	p, err := textparse.New(body, contentType, nil, w.parserOptions())
	if p == nil {
		return err
	}
	return w.readEntries(p, body)
}

// readEntries reads all entries of p, a parser for body.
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

// readMetaEntry reads a type, help or unit entry.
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
		return // cacheLinesBefore caches the raw line
	}
	line := slices.Concat([]byte{byte(kind)}, name, []byte{0xFF}, text)
	if !w.cacheMetaLine(line, meta) {
		f.changed = md.Family
	}
}

// readSampleEntry reads a sample with its start timestamp and exemplars, and returns its series
// text. A histogram that cannot be reduced to the limits is counted and skipped; the scrape then
// fails at its end.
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
		// A timestamp in seconds that overflows arrives as math.MinInt64.
		if d.t = *t; d.t == exposition.NoTime {
			d.t = math.MaxInt64
		}
	}
	return d
}

// appendSample appends d at time t. st is its start timestamp, or 0.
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

// findLastWrite returns the latest time at which the series h may have been written: its last
// explicit timestamp, or else the target's last scrape, or else one interval ago.
func (w *Walk) findLastWrite(h telemetry.Handle) int64 {
	if last, ok := w.memory.timestamps[h]; ok {
		return last
	}
	if w.memory.lastT != 0 {
		return w.memory.lastT
	}
	return w.now - w.target.Interval.Milliseconds()
}

// appendWithStart appends d with its start timestamp. If the series started after last, a zero
// sample at the start timestamp precedes it. The receiver thus sees the first increase, but never
// an out-of-order sample.
func (w *Walk) appendWithStart(h telemetry.Handle, t, st, last int64, d *parserSample) {
	if st > last && st < t {
		var zero parserSample
		zero.h, zero.fh = telemetry.ZeroHistogram(d.h, d.fh)
		w.appendSample(h, st, 0, &zero)
	}
	w.appendSample(h, t, st, d)
}

// reduceHistogram merges buckets until the histogram is within the limits, and reports whether it
// succeeded.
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

// reduceSchema lowers the schema of h to maxSchema, and further until fits returns true.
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

// appendExemplars appends the new exemplars of the parser's current sample, in order.
func (w *Walk) appendExemplars(p textparse.Parser, h telemetry.Handle, t int64, ofHistogram bool) {
	e, list := &w.example, w.examples[:0]
	for {
		if *e = (exemplar.Exemplar{}); !p.Exemplar(e) {
			break
		}
		if !e.HasTs && ofHistogram {
			continue // indistinguishable from a repetition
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

// isExemplarTooLong reports whether the labels of an exemplar exceed the OpenMetrics limit.
// Receivers reject such exemplars.
func isExemplarTooLong(lset labels.Labels) bool {
	n := 0
	lset.Range(func(l labels.Label) { n += utf8.RuneCountInString(l.Name) + utf8.RuneCountInString(l.Value) })
	return n > exemplar.ExemplarMaxLabelSetLength
}

// appendExemplar appends e unless it repeats the latest exemplar of the series or its labels are
// too long. It returns false if e is out of order.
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
