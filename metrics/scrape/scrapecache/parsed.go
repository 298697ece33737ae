package scrapecache

import (
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
)

// A parserSample is a float or histogram sample returned by a parser.
type parserSample struct {
	text  []byte
	t     int64 // exposition.NoTime: none
	start int64 // set only for appendWithStart
	v     float64
	h     *histogram.Histogram
	fh    *histogram.FloatHistogram
}

func (s *parserSample) isHistogram() bool { return s.h != nil || s.fh != nil }

// readWithParser reads body with a pageParser.
func (w *Walk) readWithParser(body []byte, contentType string) error {
	w.family.parsed = &telemetry.Metadata{}
	read := func(p textparse.Parser, kind textparse.Entry) error {
		switch kind {
		case textparse.EntryType, textparse.EntryHelp, textparse.EntryUnit:
			w.readMetaEntry(p, kind)
			return w.chargeGrowth()
		case textparse.EntrySeries, textparse.EntryHistogram:
			if text, err := w.readSampleEntry(p, kind); err != nil {
				return w.visit.annotateParserError(body, text, err)
			}
		}
		return nil
	}

	parser := pageParser{visit: w.visit, meter: &w.cost, read: read}
	if err := parser.parse(body, contentType); err != nil {
		return err
	}
	return w.cacheLinesBefore(nil)
}

// readMetaEntry reads a type, help or unit entry.
func (w *Walk) readMetaEntry(p textparse.Parser, kind textparse.Entry) {
	f := &w.family
	if kind == textparse.EntryType {
		name, metric := p.Type()
		f.typeName = append(f.typeName[:0], name...) // a parser may reuse its buffer
		f.parsedType = metric
	}
	if !w.visit.Rules.HonorMetadata {
		if kind == textparse.EntryType {
			f.changed = ""
		}
		return
	}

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

	f.observeEntry(kind, name, text, metric)
	if w.cursor.isActive() {
		return // cacheLinesBefore caches the raw line
	}

	line := slices.Concat([]byte{byte(kind)}, name, []byte{0xFF}, text)
	known := w.cacheMetaLine(line, meta)
	if !known {
		f.changed = f.parsed.Family
	}
}

// readSampleEntry reads a sample with its start timestamp and exemplars, and returns its series
// text. A histogram that cannot be reduced to the limits is counted and skipped; the scrape then
// fails at its end.
func (w *Walk) readSampleEntry(p textparse.Parser, kind textparse.Entry) (text []byte, err error) {
	w.Total++
	d := currentSample(p, kind)
	if err := w.cacheLinesBefore(d.text); err != nil {
		return nil, err
	}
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

	w.visit.Memory.history.observeSample(d.text, e.handle, d.v)

	if d.isHistogram() {
		fits := w.visit.Rules.Limits.reduceHistogram(&d)
		if !fits && e.handle != telemetry.Dropped {
			w.BucketLimit = true
			w.Added++
			return d.text, nil
		}
	}

	h := e.handle
	last := w.visit.Memory.findLastWrite(h, w.now, w.visit)
	at, ok := w.admitSample(e, d.t)
	if !ok {
		w.recordRejectedEntry(w.visit, p, d.text)
		return d.text, nil
	}
	if isNew {
		w.SeriesAdded++
	}

	if w.visit.Rules.StartTimestamps {
		d.start = p.StartTimestamp()
		w.batch.appendWithStart(h, at, last, &d)
	} else {
		w.batch.appendSample(h, at, 0, &d)
	}

	if w.exemplars.readExemplars(p, at, d.isHistogram()) {
		w.ExemplarsOutOfOrder += w.exemplars.appendPending(&w.batch, w.visit.Memory, h)
	}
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
		d.t = *t
		if d.t == exposition.NoTime {
			d.t = math.MaxInt64
		}
	}
	return d
}
