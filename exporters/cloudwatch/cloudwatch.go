//go:build cloudwatch

package cloudwatch

import (
	"context"
	"fmt"
	"log/slog"

	exporter "github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/clients"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/config"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/job"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/model"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/promutil"
	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v2"
)

// ErrMissing is nil: this build has the exporter.
var ErrMissing error

// Namespace returns the namespace for the legacy alias of a service. It returns any other name
// unchanged.
func Namespace(name string) string {
	for _, service := range config.SupportedServices {
		if service.Alias == name {
			return service.Namespace
		}
	}
	return name
}

// Check reports errors in the jobs, such as an unknown service.
func Check(jobs []byte) error {
	_, err := parseJobs(jobs)
	return err
}

func parseJobs(jobs []byte) (model.JobsConfig, error) {
	var file config.ScrapeConf
	if err := yaml.Unmarshal(jobs, &file); err != nil {
		return model.JobsConfig{}, fmt.Errorf("read jobs: %w", err)
	}
	return file.Validate(slog.New(slog.DiscardHandler))
}

// A Client queries CloudWatch.
type Client struct {
	settings Settings
	log      *slog.Logger
	jobs     model.JobsConfig
	factory  *clients.CachingFactory
	lock     chan struct{} // serialises Ask, which recreates the shared AWS clients
}

// Open validates the jobs and reads the AWS settings of the environment. It sends no requests.
func Open(s Settings, log *slog.Logger) (*Client, error) {
	jobs, err := parseJobs(s.Jobs)
	if err != nil {
		return nil, err
	}

	if !s.Debug {
		log = slog.New(noDebugHandler{log.Handler()})
	}
	factory, err := clients.NewFactory(log, jobs, s.FIPS)
	if err != nil {
		return nil, err
	}
	return &Client{settings: s, log: log, jobs: jobs, factory: factory, lock: make(chan struct{}, 1)}, nil
}

// Ask fetches the current metrics. Failed requests are logged and their metrics omitted.
//
// It replaces the exporter's UpdateMetrics, which changes the validation of metric names for the
// whole process.
func (c *Client) Ask(ctx context.Context) (prometheus.Gatherer, error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	c.factory.Refresh()
	defer c.factory.Clear()
	tags, data := job.ScrapeAwsData(ctx, c.log, c.jobs, guardedFactory{c.factory, c.log},
		exporter.DefaultMetricsPerQuery, exporter.DefaultCloudwatchConcurrency, exporter.DefaultTaggingAPIConcurrency)

	metrics, labels, err := promutil.BuildMetrics(data, c.settings.SnakeCase, c.log)
	if err != nil {
		return nil, err
	}
	metrics, labels = promutil.BuildNamespaceInfoMetrics(tags, metrics, labels, c.settings.SnakeCase, c.log)

	r := prometheus.NewRegistry()
	return r, r.Register(promutil.NewPrometheusCollector(promutil.EnsureLabelConsistencyAndRemoveDuplicates(metrics, labels)))
}

// A noDebugHandler drops debug messages, which would show requests with their credentials.
type noDebugHandler struct{ slog.Handler }

func (h noDebugHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level > slog.LevelDebug && h.Handler.Enabled(ctx, level)
}
func (h noDebugHandler) WithAttrs(a []slog.Attr) slog.Handler {
	return noDebugHandler{h.Handler.WithAttrs(a)}
}
func (h noDebugHandler) WithGroup(name string) slog.Handler {
	return noDebugHandler{h.Handler.WithGroup(name)}
}
