package prometheus

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Scrape returns the component type prometheus.scrape.
func Scrape() component.Kind {
	return component.Of[scrapeArgs, component.None]("prometheus.scrape", newScrape).
		As(accounting.RoleSource, component.OnlyReads, component.Scrapes, component.NamesScrapeJob).Shows(live.Metrics)
}

// scrapeArgs are the arguments of prometheus.scrape.
type scrapeArgs struct {
	Targets   []args.Target   `alloy:"targets,attr"`
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`

	JobName                  string        `alloy:"job_name,attr,optional"` // empty: the component's ID
	HonorLabels              bool          `alloy:"honor_labels,attr,optional"`
	HonorTimestamps          bool          `alloy:"honor_timestamps,attr,optional"`
	TrackTimestampsStaleness bool          `alloy:"track_timestamps_staleness,attr,optional"`
	Params                   url.Values    `alloy:"params,attr,optional"`
	ScrapeClassicHistograms  bool          `alloy:"scrape_classic_histograms,attr,optional"`
	ScrapeNativeHistograms   bool          `alloy:"scrape_native_histograms,attr,optional"`
	ScrapeFailureLogFile     string        `alloy:"scrape_failure_log_file,attr,optional"`
	ScrapeInterval           time.Duration `alloy:"scrape_interval,attr,optional"`
	ScrapeTimeout            time.Duration `alloy:"scrape_timeout,attr,optional"`
	ScrapeProtocols          []string      `alloy:"scrape_protocols,attr,optional"`
	MetricsPath              string        `alloy:"metrics_path,attr,optional"`
	Scheme                   string        `alloy:"scheme,attr,optional"`

	BodySizeLimit         args.Size `alloy:"body_size_limit,attr,optional"` // uncompressed bytes; 0: the engine's limit
	SampleLimit           uint      `alloy:"sample_limit,attr,optional"`
	SeriesLimit           uint      `alloy:"series_limit,attr,optional"`
	TargetLimit           uint      `alloy:"target_limit,attr,optional"`
	LabelLimit            uint      `alloy:"label_limit,attr,optional"`
	LabelNameLengthLimit  uint      `alloy:"label_name_length_limit,attr,optional"`
	LabelValueLengthLimit uint      `alloy:"label_value_length_limit,attr,optional"`

	HTTP args.HTTPClient `alloy:",squash"`

	ExtraMetrics                   bool    `alloy:"extra_metrics,attr,optional"`
	EnableProtobufNegotiation      bool    `alloy:"enable_protobuf_negotiation,attr,optional"`
	MetricNameValidationScheme     string  `alloy:"metric_name_validation_scheme,attr,optional"`
	MetricNameEscapingScheme       string  `alloy:"metric_name_escaping_scheme,attr,optional"` // empty: derived from the validation scheme
	ScrapeFallbackProtocol         string  `alloy:"scrape_fallback_protocol,attr,optional"`
	ConvertClassicHistogramsToNHCB bool    `alloy:"convert_classic_histograms_to_nhcb,attr,optional"`
	EnableCompression              bool    `alloy:"enable_compression,attr,optional"`
	NativeHistogramBucketLimit     uint    `alloy:"native_histogram_bucket_limit,attr,optional"`
	NativeHistogramMinBucketFactor float64 `alloy:"native_histogram_min_bucket_factor,attr,optional"`
	HonorMetadata                  bool    `alloy:"honor_metadata,attr,optional"`
	EnableTypeAndUnitLabels        bool    `alloy:"enable_type_and_unit_labels,attr,optional"`
	StartTimestampZeroIngestion    bool    `alloy:"start_timestamp_zero_ingestion,attr,optional"`

	Clustering *adapter.ScrapeClustering `alloy:"clustering,block,optional"`
}

// textProtocols is the default of scrape_protocols.
func textProtocols() []string {
	return []string{"OpenMetricsText1.0.0", "OpenMetricsText0.0.1", "PrometheusText1.0.0", "PrometheusText0.0.4"}
}

// SetToDefault sets the documented defaults.
func (a *scrapeArgs) SetToDefault() {
	*a = scrapeArgs{
		MetricsPath:                "/metrics",
		Scheme:                     "http",
		HonorTimestamps:            true,
		ScrapeInterval:             time.Minute,
		ScrapeTimeout:              10 * time.Second,
		ScrapeProtocols:            textProtocols(),
		ScrapeFallbackProtocol:     string(scrape.PrometheusText004),
		MetricNameValidationScheme: model.LegacyValidation.String(),
		EnableCompression:          true,
	}
	a.HTTP.SetToDefault()
}

// Validate returns all argument errors, joined. It fills in the defaults that depend on other
// arguments.
func (a *scrapeArgs) Validate() error {
	errs := []error{
		a.validateTimes(),
		a.validateProtocols(),
		a.validateNames(),
		a.HTTP.WithoutHost().Validate(),
		a.HTTP.ValidateHost(),
	}
	if a.Scheme != "http" && a.Scheme != "https" {
		errs = append(errs, fmt.Errorf(`scheme must be "http" or "https", not %q`, a.Scheme))
	}
	return errors.Join(errs...)
}

// validateTimes requires that a scrape ends before the next one begins.
func (a *scrapeArgs) validateTimes() error {
	switch {
	case a.ScrapeInterval < time.Millisecond:
		return fmt.Errorf("scrape_interval must be at least 1ms, not %s", a.ScrapeInterval)
	case a.ScrapeTimeout <= 0:
		return fmt.Errorf("scrape_timeout must be greater than 0, not %s", a.ScrapeTimeout)
	case a.ScrapeTimeout > a.ScrapeInterval:
		return fmt.Errorf("scrape_timeout (%s) must not be greater than scrape_interval (%s); "+
			"set scrape_timeout to %[2]s or less", a.ScrapeTimeout, a.ScrapeInterval)
	}
	return nil
}

// validateProtocols checks the protocols. With native histograms it prefers protobuf, the only
// format that carries them.
func (a *scrapeArgs) validateProtocols() error {
	isDefault := slices.Equal(a.ScrapeProtocols, textProtocols())
	if a.EnableProtobufNegotiation {
		if !isDefault {
			return errors.New("enable_protobuf_negotiation and scrape_protocols must not both be set: " +
				"remove the former, which is deprecated")
		}
		a.ScrapeNativeHistograms = true
	}

	if a.ScrapeNativeHistograms && isDefault {
		a.ScrapeProtocols = append([]string{string(scrape.PrometheusProto)}, textProtocols()...)
	}
	if a.ScrapeNativeHistograms && !slices.Contains(a.ScrapeProtocols, string(scrape.PrometheusProto)) {
		return errors.New(`scrape_native_histograms needs "PrometheusProto" in scrape_protocols`)
	}

	known := append([]string{string(scrape.PrometheusProto)}, textProtocols()...)
	for i, p := range a.ScrapeProtocols {
		if !slices.Contains(known, p) {
			return fmt.Errorf("scrape_protocols has an unknown protocol %q: use one of %s", p, strings.Join(known, ", "))
		}
		if slices.Contains(a.ScrapeProtocols[:i], p) {
			return fmt.Errorf("scrape_protocols has %q twice", p)
		}
	}
	if p := a.ScrapeFallbackProtocol; p != "" && !slices.Contains(known, p) {
		return fmt.Errorf("scrape_fallback_protocol %q is unknown: use one of %s", p, strings.Join(known, ", "))
	}
	return nil
}

// validateNames derives the default escaping scheme from the validation scheme, and rejects an
// escaping scheme that would request invalid names.
func (a *scrapeArgs) validateNames() error {
	utf8 := model.UTF8Validation.String()
	switch a.MetricNameValidationScheme {
	case utf8, model.LegacyValidation.String():
	default:
		return fmt.Errorf("metric_name_validation_scheme must be %q or %q, not %q",
			utf8, model.LegacyValidation, a.MetricNameValidationScheme)
	}

	if a.MetricNameEscapingScheme == "" {
		a.MetricNameEscapingScheme = model.EscapeUnderscores
		if a.MetricNameValidationScheme == utf8 {
			a.MetricNameEscapingScheme = model.AllowUTF8
		}
	}

	known := []string{model.AllowUTF8, model.EscapeUnderscores, model.EscapeDots, model.EscapeValues}
	if !slices.Contains(known, a.MetricNameEscapingScheme) {
		return fmt.Errorf("metric_name_escaping_scheme %q is unknown: use one of %s",
			a.MetricNameEscapingScheme, strings.Join(known, ", "))
	}
	if a.MetricNameEscapingScheme == model.AllowUTF8 && a.MetricNameValidationScheme != utf8 {
		return fmt.Errorf("metric_name_escaping_scheme %q needs metric_name_validation_scheme %q", model.AllowUTF8, utf8)
	}
	return nil
}

// isClustered reports whether the targets are shared among the nodes of a cluster.
func (a *scrapeArgs) isClustered() bool { return a.Clustering != nil && a.Clustering.Enabled }

// buildConfig translates the arguments for the engine.
func (a *scrapeArgs) buildConfig(env component.Env) scrape.Config {
	c := scrape.Config{
		JobName:           telemetry.Text(a.JobName),
		Interval:          a.ScrapeInterval,
		Timeout:           a.ScrapeTimeout,
		MetricsPath:       a.MetricsPath,
		Scheme:            a.Scheme,
		Params:            a.Params,
		HTTP:              a.HTTP.WithoutHost().Prometheus(),
		Host:              a.HTTP.Host(),
		Compression:       a.EnableCompression,
		Fallback:          scrape.Protocol(a.ScrapeFallbackProtocol),
		HonorLabels:       a.HonorLabels,
		HonorTimestamps:   a.HonorTimestamps,
		TrackTimestamps:   a.TrackTimestampsStaleness,
		HonorMetadata:     a.HonorMetadata,
		TypeAndUnitLabels: a.EnableTypeAndUnitLabels,
		StartTimestamps:   a.StartTimestampZeroIngestion,
		ExtraMetrics:      a.ExtraMetrics,
		Limits: scrapecache.Limits{
			BodyBytes:        int64(a.BodySizeLimit),
			Samples:          a.SampleLimit,
			Series:           a.SeriesLimit,
			Labels:           a.LabelLimit,
			LabelNameLength:  a.LabelNameLengthLimit,
			LabelValueLength: a.LabelValueLengthLimit,
			Buckets:          a.NativeHistogramBucketLimit,
			BucketFactor:     a.NativeHistogramMinBucketFactor,
		},
		TargetLimit:       a.TargetLimit,
		NativeHistograms:  a.ScrapeNativeHistograms,
		ClassicHistograms: a.ScrapeClassicHistograms,
		ConvertToNHCB:     a.ConvertClassicHistogramsToNHCB,
		FailureLog:        a.ScrapeFailureLogFile,
		Self:              env.Self,
		View:              env.View,
		Lease:             env.Lease,
		Quarantine:        env.Quarantine,
		Log:               env.Log,
		Registry:          env.Registry,
		Dial:              env.Dial,
		SendMessage:       env.SendMessage,
		Reaches:           env.Reaches,
		FindEnded:         env.FindEnded,
		Live:              env.Live,
		Flow:              env.Flow,
		Memory:            env.Memory,
		IsPrivate:         env.IsMemoryAddr,
	}
	if c.JobName == "" {
		c.JobName = telemetry.ToAlloyID(env.ID)
	}

	if a.isClustered() {
		c.Here = isHostExporter
		c.ExcludedLabels = a.Clustering.ExcludedLabels
	} else {
		c.View = cell.New(owner.Alone(env.Self))
		c.Lease = nil
	}

	for _, p := range a.ScrapeProtocols {
		c.Protocols = append(c.Protocols, scrape.Protocol(p))
	}

	c.ValidationScheme = model.LegacyValidation
	if a.MetricNameValidationScheme == model.UTF8Validation.String() {
		c.ValidationScheme = model.UTF8Validation
	}
	// Validate has checked the name; the zero scheme is not reached.
	c.EscapingScheme, _ = model.ToEscapingScheme(a.MetricNameEscapingScheme)
	return c
}

// prometheusScrape is one prometheus.scrape.
type prometheusScrape struct {
	env      component.Env
	pool     *scrape.Pool
	settings scrapeArgs // of pool; only Update reads them

	primed atomic.Bool // has targets, or is not clustered

	mu         sync.Mutex
	forwardTo  []telemetry.Sink
	clustered  bool
	warnedPath string // the last metrics_path that caused a warning about its query
}

// newScrape builds a prometheus.scrape.
func newScrape(env component.Env, a scrapeArgs) (component.Instance[scrapeArgs], error) {
	pool, err := scrape.New(a.buildConfig(env))
	if err != nil {
		return nil, err
	}

	c := &prometheusScrape{env: env, pool: pool}
	c.applyArguments(a)
	return c, nil
}

// Run scrapes until ctx is cancelled.
func (s *prometheusScrape) Run(ctx context.Context) error { return s.pool.Run(ctx) }

// Update replaces the arguments. Unchanged targets keep their scrape caches.
func (s *prometheusScrape) Update(a scrapeArgs) error {
	if !reflect.DeepEqual(a.poolSettings(), s.settings) { // the pool would examine all targets again
		if err := s.pool.Update(a.buildConfig(s.env)); err != nil {
			return err
		}
	}
	s.applyArguments(a)
	return nil
}

// poolSettings returns the arguments that the configuration of the pool depends on.
func (a scrapeArgs) poolSettings() scrapeArgs {
	a.Targets = nil
	a.ForwardTo = nil
	return a
}

// applyArguments passes the receivers and targets to the pool. It keeps the sink if the receivers
// are unchanged, so that series need not be resolved again.
func (s *prometheusScrape) applyArguments(a scrapeArgs) {
	s.mu.Lock()
	if strings.Contains(a.MetricsPath, "?") && a.MetricsPath != s.warnedPath {
		s.warnedPath = a.MetricsPath
		s.env.Log.Warn("metrics_path contains a query, which belongs in params; it is sent anyway",
			"metrics_path", status.HidePasswords(a.MetricsPath))
	}

	s.clustered = a.isClustered()
	s.settings = a.poolSettings()
	sinks := args.Sinks(a.ForwardTo)
	if s.forwardTo == nil || !slices.Equal(sinks, s.forwardTo) {
		s.forwardTo = append([]telemetry.Sink{}, sinks...)
		s.pool.SetSink(telemetry.Fanout(s.forwardTo))
	}
	s.mu.Unlock()

	s.pool.SetTargets(args.ViewTargets(a.Targets))
	s.primed.Store(len(a.Targets) > 0 || !a.isClustered())
}

// Primed reports whether there are targets to share, or none are needed.
func (s *prometheusScrape) Primed() bool { return s.primed.Load() }

// AwaitsTargets reports whether only a first target is needed for Primed.
func (s *prometheusScrape) AwaitsTargets() bool { return !s.primed.Load() }

// ReceiveMessage handles a peer's message about targets that the peer took over.
func (s *prometheusScrape) ReceiveMessage(from string, note []byte) {
	s.pool.ReceiveMessage(from, note)
}

// FindListing implements component.Continuer.
func (s *prometheusScrape) FindListing(ref status.TargetRef) status.Listing {
	return s.pool.FindListing(ref)
}

// Renew makes the pool resolve the host names of the targets again.
func (s *prometheusScrape) Renew() { s.pool.Renew() }

// LeftOut returns the first 100 discovered targets that are not scraped, and their total number.
func (s *prometheusScrape) LeftOut() ([]status.LeftOut, int) {
	list, n, _ := s.pool.LeftOut()
	for i := range list {
		list[i].Component = s.env.ID
	}
	return list, n
}

// Health reports why discovered targets are not scraped.
func (s *prometheusScrape) Health() component.Health {
	since, err := s.pool.Fault()
	if err != nil {
		return component.Health{State: component.Unhealthy, Message: err.Error(), Since: since, Extent: condition.FromError(err).Extent}
	}
	return component.Health{
		State:   component.Healthy,
		Message: "all targets are valid; the page Targets shows which are up",
		Since:   since,
	}
}

// scrapeDebug is the debug information on the component's page.
type scrapeDebug struct {
	LeftOut []scrapeLeftOut `alloy:"left_out,block,optional"`
	Targets []scrapeTarget  `alloy:"target,block,optional"`
}

// scrapeLeftOut is a target that was found and is not scraped.
type scrapeLeftOut struct {
	Labels map[string]string `alloy:"labels,attr"`
	Reason string            `alloy:"reason,attr"`
}

type scrapeTarget struct {
	Job                string            `alloy:"job,attr"`
	URL                string            `alloy:"url,attr"`
	Health             string            `alloy:"health,attr"`
	ScrapedBy          string            `alloy:"scraped_by,attr,optional"` // the owning node, with clustering
	LastScrape         time.Time         `alloy:"last_scrape,attr"`
	LastScrapeDuration time.Duration     `alloy:"last_scrape_duration,attr,optional"`
	LastError          string            `alloy:"last_error,attr,optional"`
	Labels             map[string]string `alloy:"labels,attr"`
}

// DebugInfo returns each target with the result of its last scrape.
func (s *prometheusScrape) DebugInfo() any {
	var d scrapeDebug
	left, _ := s.LeftOut()
	for _, l := range left {
		d.LeftOut = append(d.LeftOut, scrapeLeftOut{Labels: l.Labels.Map(), Reason: l.Reason})
	}

	now := time.Now()
	for _, t := range s.Targets() {
		by := ""
		if t.Clustered {
			m, _ := t.Owner(s.env.View.Load(), now)
			by = m.Name
			if by != s.env.Self { // this node's last result is out of date
				t.Health = status.Unknown
				t.Scrape = status.Scrape{}
			}
		}

		d.Targets = append(d.Targets, scrapeTarget{
			Job:                t.Job,
			URL:                t.URL,
			Health:             t.Health,
			ScrapedBy:          by,
			Labels:             t.Labels.Map(),
			LastError:          t.Err,
			LastScrape:         t.At,
			LastScrapeDuration: t.Duration,
		})
	}
	return d
}

// Targets returns the targets: see component.Scraper.
func (s *prometheusScrape) Targets() []status.Target {
	s.mu.Lock()
	clustered := s.clustered
	s.mu.Unlock()

	list := s.pool.Targets()
	for i := range list {
		list[i].Component = s.env.ID
		list[i].Clustered = list[i].Clustered && clustered
	}
	return list
}

// Summaries implements component.Summarizer.
func (s *prometheusScrape) Summaries(yield func(status.Target) bool) {
	s.mu.Lock()
	clustered := s.clustered
	s.mu.Unlock()

	for t := range s.pool.Summaries {
		t.Component = s.env.ID
		t.Clustered = t.Clustered && clustered
		if !yield(t) {
			return
		}
	}
}

// Scrapes returns the recent scrapes of a target: see component.Scraper.
func (s *prometheusScrape) Scrapes(key owner.Key) []status.Scrape { return s.pool.Scrapes(key) }

// Discovered returns the discovered labels of a target: see component.Scraper.
func (s *prometheusScrape) Discovered(key owner.Key) (telemetry.Labels, bool) {
	return s.pool.Discovered(key)
}

// isHostExporter reports whether t is an exporter that describes the local machine or process.
// Every node has its own, at the same address.
func isHostExporter(t telemetry.Target) bool {
	switch t.Get("__meta_component_name") {
	case "prometheus.exporter.cadvisor", "prometheus.exporter.unix", "prometheus.exporter.self",
		"prometheus.exporter.process", "prometheus.exporter.statsd":
		return true
	}
	return false
}

// SharesTargets implements component.TargetSharer.
func (a scrapeArgs) SharesTargets() bool { return a.Clustering != nil && a.Clustering.Enabled }
