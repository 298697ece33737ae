package scrapecache

import (
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// basicReports is the number of report series that every target has. Rules.ExtraMetrics enables the
// others.
const basicReports = 5

// reportSeries lists the series that describe a scrape. They have only the target's labels, and the
// scrape's rules do not apply to them.
var reportSeries = [...]struct{ name, unit, help string }{
	{"up", "targets", "Health of the scrape target. 1 means the target is healthy, 0 if the scrape failed."},
	{"scrape_duration_seconds", "seconds", "Duration of the last scrape in seconds."},
	{"scrape_samples_scraped", "samples", "Number of samples last scraped."},
	{"scrape_samples_post_metric_relabeling", "samples", "Number of samples remaining after metric relabeling was applied."},
	{"scrape_series_added", "series", "Number of series in the last scrape."},
	{"scrape_timeout_seconds", "seconds", "The configured scrape timeout for a target."},
	{"scrape_sample_limit", "samples", "The configured sample limit for a target. Returns zero if there is no limit configured."},
	{"scrape_body_size_bytes", "bytes", "The uncompressed size of the last scrape response, if successful. " +
		"Scrapes failing because body_size_limit is exceeded report -1, other scrape failures report 0."},
}

// appendReports appends the report series. bytes is the size of the body.
func (w *Walk) appendReports(up bool, took time.Duration, bytes int) {
	m := w.visit.Memory
	m.reports.resolveReports(w.visit, w.epoch, &m.drops)

	health := 0.0
	if up {
		health = 1
	}
	values := [len(reportSeries)]float64{
		health,
		took.Seconds(),
		float64(w.Total),
		float64(w.Added),
		float64(w.SeriesAdded),
		w.visit.Target.Timeout.Seconds(),
		float64(w.visit.Rules.Limits.Samples),
		float64(bytes),
	}
	m.reports.appendSamples(&w.batch, values[:], w.now, m.lastT != 0)
}

// A reportCache holds the handles of a target's report series. It has its own epoch and generation,
// because these series are also appended when the scrape fails and the entries stay unchanged.
type reportCache struct {
	handles    []telemetry.Handle // in the order of reportSeries
	old        []oldReport        // from previous rules; released by the next commit
	epoch      telemetry.Epoch
	generation uint64
}

// An oldReport is the handle that a report series had under previous rules.
type oldReport struct {
	handle telemetry.Handle
	index  int             // in reportSeries
	epoch  telemetry.Epoch // in which it was resolved
}

// resolveReports resolves the report series, unless their handles are up to date.
func (c *reportCache) resolveReports(v *Visit, epoch telemetry.Epoch, drops *dropTable) {
	if c.handles != nil && c.epoch == epoch && c.generation == v.Generation {
		return
	}

	for i, h := range c.handles {
		c.old = append(c.old, oldReport{handle: h, index: i, epoch: c.epoch})
	}
	drops.resetReports()

	c.handles = make([]telemetry.Handle, 0, len(reportSeries))
	for i, r := range reportSeries {
		if i >= basicReports && !v.Rules.ExtraMetrics {
			break
		}

		lb := labels.NewBuilder(v.Target.Labels)
		lb.Set(model.MetricNameLabel, r.name)
		c.handles = append(c.handles, v.Sink.Resolve(lb.Labels(), reportMetadata(v.Rules, i)))
		if c.handles[i] == telemetry.Dropped {
			drops.addReport(v.Sink, lb.Labels())
		}
	}

	c.epoch = epoch
	c.generation = v.Generation
}

// reportMetadata returns the metadata of report series i, or nil if metadata is disabled.
func reportMetadata(rules *Rules, i int) *telemetry.Metadata {
	if !rules.HonorMetadata {
		return nil
	}
	r := &reportSeries[i]
	return &telemetry.Metadata{Family: r.name, Type: model.MetricTypeGauge, Unit: r.unit, Help: r.help}
}

// appendSamples appends one value per report series. If the target was scraped before, it also
// appends staleness markers for the report series that a rule change has ended.
func (c *reportCache) appendSamples(b *batchBuilder, values []float64, now int64, wasScraped bool) {
	for i, h := range c.handles {
		if h != telemetry.Dropped {
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: now, V: values[i]})
		}
	}

	for _, r := range c.old {
		if wasScraped && c.hasEnded(r) {
			b.appendStale(r.handle, now)
		}
	}
}

// hasEnded reports whether a report series from previous rules has no successor. As with other
// series, a handle from an earlier sink epoch may denote a series that now has another handle.
func (c *reportCache) hasEnded(r oldReport) bool {
	if r.handle == telemetry.Dropped || slices.Contains(c.handles, r.handle) {
		return false
	}

	continues := r.index < len(c.handles) && c.handles[r.index] != telemetry.Dropped
	return !continues || r.epoch == c.epoch
}
