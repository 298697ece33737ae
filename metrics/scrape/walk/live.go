package walk

import (
	"fmt"

	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/telemetry"
)

// publishLive sends a scrape to the live debugging feed: a summary line, and one line per sample.
// The cache holds no labels, so the body is parsed again with Prometheus' parser.
func (w *Walk) publishLive(body []byte, contentType string, r *Result) {
	feed := w.visit.Live
	if !feed.Watched() {
		return
	}
	feed.Say(func() string {
		line := fmt.Sprintf("scrape: target=%s, samples=%d, kept=%d, bytes=%d, took=%s",
			w.target.Shown, r.Total, r.Added, r.Bytes, r.Took)
		if r.Err != nil {
			line += fmt.Sprintf(", err=%q", r.Err)
		}
		return line
	})
	if r.Err != nil || len(body) == 0 {
		return
	}
	p, _ := textparse.New(withFinalNewline(body), contentType, nil, w.parserOptions())
	for p != nil {
		kind, err := p.Next()
		switch {
		case err != nil:
			return
		case kind == textparse.EntrySeries || kind == textparse.EntryHistogram:
			feed.Say(func() string { return w.formatSample(p, kind) })
		}
	}
}

// formatSample describes the parser's current sample.
func (w *Walk) formatSample(p textparse.Parser, kind textparse.Entry) string {
	var lset telemetry.Labels
	p.Labels(&lset)
	lset = addTargetLabels(lset, w.target.Labels, w.rules.HonorLabels)
	var t *int64
	var value any
	switch kind {
	case textparse.EntrySeries:
		_, t, value = p.Series()
	default:
		_, at, h, fh := p.Histogram()
		if t, value = at, h; h == nil {
			value = fh
		}
	}
	if t == nil || !w.rules.HonorTimestamps {
		t = &w.now
	}
	return fmt.Sprintf("sample: ts=%d, labels=%s, value=%v", *t, lset, value)
}
