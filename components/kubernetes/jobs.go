package kubernetes

import (
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/operator"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/metrics/scrape/jobs"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A jobTranslator converts the operator engine's jobs to scrape jobs. Unchanged jobs and settings
// keep their pointers.
type jobTranslator struct {
	mu      sync.Mutex
	options scrapeOptions
	list    []*operator.Job
	cache   map[string]translatedJob // by job name
}

// A translatedJob is a scrape job with its source.
type translatedJob struct {
	from    *operator.Job
	to      *jobs.Job
	foreign targetlist.Memo[owner.Key] // keyed by each target's own labels
	own     []telemetry.Labels         // a reusable buffer
}

// setJobs stores the engine's latest list and returns its translation.
func (t *jobTranslator) setJobs(list []*operator.Job) []*jobs.Job {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.list = list
	return t.translateLocked()
}

// setOptions translates the last list with new options. It returns false if there is no list yet or
// the options are unchanged.
func (t *jobTranslator) setOptions(options scrapeOptions) ([]*jobs.Job, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if reflect.DeepEqual(options, t.options) {
		return nil, false
	}

	t.options = options
	t.cache = nil
	if t.list == nil {
		return nil, false
	}
	return t.translateLocked(), true
}

// copyLatest returns a copy of the last list with its targets.
func (t *jobTranslator) copyLatest() []operator.Job {
	t.mu.Lock()
	defer t.mu.Unlock()

	list := make([]operator.Job, len(t.list))
	for i, j := range t.list {
		list[i] = *j
		list[i].Targets = slices.Clone(j.Targets)
	}
	return list
}

// latestJobs returns the last list. The caller must not read its targets, whose memory the engine reuses.
func (t *jobTranslator) latestJobs() []*operator.Job {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list
}

// translateLocked translates list. The caller must hold mu.
func (t *jobTranslator) translateLocked() []*jobs.Job {
	cache := make(map[string]translatedJob, len(t.list))
	out := make([]*jobs.Job, 0, len(t.list))
	for _, j := range t.list {
		previous := t.cache[j.Name]
		if previous.from != j {
			previous.to = translateJob(j, &previous, t.options)
			previous.from = j
		}
		cache[j.Name] = previous
		out = append(out, previous.to)
	}

	t.cache = cache
	return out
}

// translateJob returns the scrape job for j. It reuses unchanged settings and keys from previous.
func translateJob(j *operator.Job, previous *translatedJob, o scrapeOptions) *jobs.Job {
	out := &jobs.Job{
		Name:    j.Name,
		Targets: make([]telemetry.Target, len(j.Targets)),
	}
	if previous.from != nil && previous.from.Scrape == j.Scrape {
		out.Settings = previous.to.Settings
	} else {
		out.Settings = &jobs.Settings{Scrape: buildScrapeConfig(j.Scrape, o), Rules: withoutTenant(j.Scrape.MetricRelabelConfigs)}
	}

	own := keyindex.ResetBuffer(previous.own, len(j.Targets))[:len(j.Targets)]
	for i, t := range j.Targets {
		out.Targets[i] = t.Labels
		own[i] = t.Own
	}
	out.Foreign = slices.Clone(previous.foreign.Map(own, owner.DiscoveredKey))
	clear(own)
	previous.own = own
	return out
}

// buildScrapeConfig converts c, and adds the options that only the component can set.
func buildScrapeConfig(c *config.ScrapeConfig, o scrapeOptions) scrape.Config {
	out := scrape.Config{
		JobName:           c.JobName,
		Scheme:            c.Scheme,
		MetricsPath:       c.MetricsPath,
		Params:            c.Params,
		Interval:          time.Duration(c.ScrapeInterval),
		Timeout:           time.Duration(c.ScrapeTimeout),
		HTTP:              c.HTTPClientConfig,
		Compression:       c.EnableCompression,
		Fallback:          scrape.Protocol(c.ScrapeFallbackProtocol),
		ValidationScheme:  c.MetricNameValidationScheme,
		HonorLabels:       c.HonorLabels,
		HonorTimestamps:   c.HonorTimestamps,
		TrackTimestamps:   c.TrackTimestampsStaleness,
		HonorMetadata:     o.HonorMetadata,
		TypeAndUnitLabels: o.TypeAndUnitLabels,
		StartTimestamps:   o.StartTimestamps,
		ExtraMetrics:      c.ExtraScrapeMetricsEnabled(),
		Limits: scrapecache.Limits{
			BodyBytes:        int64(c.BodySizeLimit),
			Samples:          c.SampleLimit,
			Labels:           c.LabelLimit,
			LabelNameLength:  c.LabelNameLengthLimit,
			LabelValueLength: c.LabelValueLengthLimit,
			Buckets:          c.NativeHistogramBucketLimit,
			BucketFactor:     c.NativeHistogramMinBucketFactor,
		},
		TargetLimit:       c.TargetLimit,
		NativeHistograms:  c.ScrapeNativeHistogramsEnabled(),
		ClassicHistograms: c.AlwaysScrapeClassicHistogramsEnabled(),
		ConvertToNHCB:     c.ConvertClassicHistogramsToNHCBEnabled(),
	}

	httpauth.SetCipherSuites(&out.HTTP.TLSConfig, o.CipherSuites)
	for _, p := range c.ScrapeProtocols {
		out.Protocols = append(out.Protocols, scrape.Protocol(p))
	}

	// Prometheus has already validated the name, so the conversion cannot fail.
	out.EscapingScheme, _ = model.ToEscapingScheme(c.MetricNameEscapingScheme)
	return out
}
