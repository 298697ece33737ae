package scrapecache

import (
	"fmt"
	"iter"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/telemetry"
)

// publishLive sends a scrape to the live debugging feed: a summary line, and one line per sample.
// The cache holds no labels, so the body is parsed again with Prometheus' parser.
func (v *Visit) publishLive(body []byte, r *Result) {
	feed := v.Live
	if !feed.Watched() {
		return
	}

	feed.Publish(func() string {
		line := fmt.Sprintf("scrape: target=%s, samples=%d, kept=%d, bytes=%d, took=%s",
			v.Target.Shown, r.Total, r.Added, r.Bytes, r.Took)
		if r.Err != nil {
			line += fmt.Sprintf(", err=%q", r.Err)
		}
		return line
	})

	if r.Err != nil || len(body) == 0 {
		return
	}
	p, _ := textparse.New(withFinalNewline(body), v.Page.ContentType, nil, v.parserOptions())
	for p != nil {
		kind, err := p.Next()
		switch {
		case err != nil:
			return
		case kind == textparse.EntrySeries || kind == textparse.EntryHistogram:
			feed.Publish(func() string { return v.formatSample(p, kind) })
		}
	}
}

// formatSample describes the parser's current sample.
func (v *Visit) formatSample(p textparse.Parser, kind textparse.Entry) string {
	var lset telemetry.Labels
	p.Labels(&lset)
	lset = v.Target.addLabels(lset, v.Rules.HonorLabels)

	var t *int64
	var value any
	switch kind {
	case textparse.EntrySeries:
		_, t, value = p.Series()
	default:
		_, at, h, fh := p.Histogram()
		t = at
		value = h
		if h == nil {
			value = fh
		}
	}

	if t == nil || !v.Rules.HonorTimestamps {
		t = new(v.Time.UnixMilli())
	}
	return fmt.Sprintf("sample: ts=%d, labels=%s, value=%v", *t, lset, value)
}

// ListSeries yields the series of a page with the labels of the target, up to the first invalid line. It needs
// only the Rules, the Target and the content type of v.
func (v *Visit) ListSeries(body []byte) iter.Seq[telemetry.Labels] {
	return func(yield func(telemetry.Labels) bool) {
		for lset := range v.listExposed(body) {
			if !yield(v.Target.addLabels(lset, v.Rules.HonorLabels)) {
				return
			}
		}
	}
}

// listExposed is like ListSeries, without the labels of the target.
func (v *Visit) listExposed(body []byte) iter.Seq[telemetry.Labels] {
	if !v.isProtobuf() {
		body = withFinalNewline(body)
	}

	return func(yield func(telemetry.Labels) bool) {
		p, _ := textparse.New(body, v.Page.ContentType, nil, v.parserOptions())
		for p != nil {
			kind, err := p.Next()
			if err != nil {
				return
			}
			if kind != textparse.EntrySeries && kind != textparse.EntryHistogram {
				continue
			}

			var lset telemetry.Labels
			p.Labels(&lset)
			if !yield(lset) {
				return
			}
		}
	}
}
