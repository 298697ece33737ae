package scrapecache

import (
	"fmt"
	"io"
	"iter"
	"time"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/telemetry"
)

// maxRereadTime bounds a further reading of a page that only explains its scrape. It is enough for more
// samples than anybody looks at.
const maxRereadTime = time.Second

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
	for p, kind := range v.listSamples(body, maxRereadTime) {
		feed.Publish(func() string { return v.formatSample(p, kind) })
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

// ListSeries yields the series of a page with the labels of the target, up to the first invalid line or the
// target's timeout. The time is zero unless the sample keeps a timestamp of its own.
func (v *Visit) ListSeries(body []byte) iter.Seq2[telemetry.Labels, time.Time] {
	return func(yield func(telemetry.Labels, time.Time) bool) {
		for p, kind := range v.listSamples(body, v.Target.Timeout) {
			var lset telemetry.Labels
			p.Labels(&lset)
			if !yield(v.Target.addLabels(lset, v.Rules.HonorLabels), v.readOwnTime(p, kind)) {
				return
			}
		}
	}
}

func (v *Visit) readOwnTime(p textparse.Parser, kind textparse.Entry) time.Time {
	var ms *int64
	if kind == textparse.EntrySeries {
		_, ms, _ = p.Series()
	} else {
		_, ms, _, _ = p.Histogram()
	}

	if ms == nil || !v.Rules.HonorTimestamps {
		return time.Time{}
	}
	return time.UnixMilli(*ms)
}

// listExposed is like ListSeries, without times and the labels of the target.
func (v *Visit) listExposed(body []byte, timeout time.Duration) iter.Seq[telemetry.Labels] {
	return func(yield func(telemetry.Labels) bool) {
		for p := range v.listSamples(body, timeout) {
			var lset telemetry.Labels
			p.Labels(&lset)
			if !yield(lset) {
				return
			}
		}
	}
}

// listSamples yields a parser at each sample of a page, up to the first error or the timeout.
func (v *Visit) listSamples(body []byte, timeout time.Duration) iter.Seq2[textparse.Parser, textparse.Entry] {
	return func(yield func(textparse.Parser, textparse.Entry) bool) {
		read := func(p textparse.Parser, kind textparse.Entry) error {
			isSample := kind == textparse.EntrySeries || kind == textparse.EntryHistogram
			if isSample && !yield(p, kind) {
				return io.EOF
			}
			return nil
		}

		meter := v.newCostMeter(time.Now().Add(timeout))
		defer meter.reserved.Release()
		parser := pageParser{visit: v, meter: &meter, read: read}
		_ = parser.parse(body, v.Page.ContentType) // the scrape reports it
	}
}
