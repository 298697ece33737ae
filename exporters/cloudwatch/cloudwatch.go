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

// ErrMissing is nil: this build can ask CloudWatch.
var ErrMissing error

// Namespace returns the namespace of a service by its old short name; any other name as it is.
func Namespace(name string) string {
	for _, service := range config.SupportedServices {
		if service.Alias == name {
			return service.Namespace
		}
	}
	return name
}

// Check reports what jobs get wrong, such as a service that does not exist.
func Check(jobs []byte) error {
	_, err := parse(jobs)
	return err
}

func parse(jobs []byte) (model.JobsConfig, error) {
	var file config.ScrapeConf
	if err := yaml.Unmarshal(jobs, &file); err != nil {
		return model.JobsConfig{}, fmt.Errorf("read jobs: %w", err)
	}
	return file.Validate(slog.New(slog.DiscardHandler))
}

// A Client asks AWS.
type Client struct {
	settings Settings
	log      *slog.Logger
	jobs     model.JobsConfig
	factory  *clients.CachingFactory
	one      chan struct{} // held by who asks: clients are made anew each time, for all
}

// Open checks the jobs and reads the environment's settings for AWS. It asks nobody.
func Open(s Settings, log *slog.Logger) (*Client, error) {
	jobs, err := parse(s.Jobs)
	if err != nil {
		return nil, err
	}
	if !s.Debug {
		log = slog.New(quiet{log.Handler()})
	}
	factory, err := clients.NewFactory(log, jobs, s.FIPS)
	if err != nil {
		return nil, err
	}
	guardCredentials(factory, jobs)
	return &Client{settings: s, log: log, jobs: jobs, factory: factory, one: make(chan struct{}, 1)}, nil
}

// Ask returns what AWS says now. What it does not answer is logged and left out.
//
// It does what UpdateMetrics of the exporter does, except that this sets the rules for names
// of metrics in the whole process.
func (c *Client) Ask(ctx context.Context) (prometheus.Gatherer, error) {
	select {
	case c.one <- struct{}{}:
		defer func() { <-c.one }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.factory.Refresh()
	defer c.factory.Clear()
	tags, figures := job.ScrapeAwsData(ctx, c.log, c.jobs, guardedFactory{c.factory, c.log},
		exporter.DefaultMetricsPerQuery, exporter.DefaultCloudwatchConcurrency, exporter.DefaultTaggingAPIConcurrency)
	metrics, labels, err := promutil.BuildMetrics(figures, c.settings.SnakeCase, c.log)
	if err != nil {
		return nil, err
	}
	metrics, labels = promutil.BuildNamespaceInfoMetrics(tags, metrics, labels, c.settings.SnakeCase, c.log)
	r := prometheus.NewRegistry()
	return r, r.Register(promutil.NewPrometheusCollector(promutil.EnsureLabelConsistencyAndRemoveDuplicates(metrics, labels)))
}

// quiet leaves out what is for debugging; requests would be logged with their credentials.
type quiet struct{ slog.Handler }

func (q quiet) Enabled(ctx context.Context, level slog.Level) bool {
	return level > slog.LevelDebug && q.Handler.Enabled(ctx, level)
}
func (q quiet) WithAttrs(a []slog.Attr) slog.Handler { return quiet{q.Handler.WithAttrs(a)} }
func (q quiet) WithGroup(name string) slog.Handler   { return quiet{q.Handler.WithGroup(name)} }
