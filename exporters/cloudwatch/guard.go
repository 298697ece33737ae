//go:build cloudwatch

package cloudwatch

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/clients"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/clients/cloudwatch"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/clients/tagging"
	"github.com/prometheus-community/yet-another-cloudwatch-exporter/pkg/model"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A guardedFactory returns clients for which an incomplete response fails only its request. YACE's
// clients dereference optional fields without a check, and run in goroutines that YACE starts.
//
// The clients for enhanced metrics are not guarded; the component has no argument for them.
type guardedFactory struct {
	*clients.CachingFactory
	log *slog.Logger
}

// GetTaggingClient implements clients.Factory.
func (f guardedFactory) GetTaggingClient(region string, role model.Role, limit int) tagging.Client {
	return guardedTaggingClient{f.CachingFactory.GetTaggingClient(region, role, limit)}
}

// GetCloudwatchClient implements clients.Factory.
func (f guardedFactory) GetCloudwatchClient(region string, role model.Role, limits cloudwatch.ConcurrencyConfig) cloudwatch.Client {
	return guardedMetricsClient{log: f.log, limiter: limits.NewLimiter(), newClient: func() cloudwatch.Client {
		return f.CachingFactory.GetCloudwatchClient(region, role, limits)
	}}
}

type guardedTaggingClient struct{ next tagging.Client }

func (c guardedTaggingClient) GetResources(ctx context.Context, job model.DiscoveryJob, region string) (resources []*model.TaggedResource, err error) {
	err = supervise.Catch(func() (err error) {
		resources, err = c.next.GetResources(ctx, job, region)
		return err
	})
	return resources, err
}

// A guardedMetricsClient limits the concurrency itself, and uses a new client for each call,
// because YACE's client does not release its limiter after a panic.
type guardedMetricsClient struct {
	log       *slog.Logger
	limiter   cloudwatch.ConcurrencyLimiter
	newClient func() cloudwatch.Client
}

// callGuarded calls f within the concurrency limit, and logs its panic.
func (c guardedMetricsClient) callGuarded(operation string, f func(cloudwatch.Client)) {
	c.limiter.Acquire(operation)
	defer c.limiter.Release(operation)
	if err := supervise.Catch(func() error { f(c.newClient()); return nil }); err != nil {
		c.log.Error("cannot read a response of CloudWatch", "operation", operation, "err", err)
	}
}

func (c guardedMetricsClient) ListMetrics(ctx context.Context, namespace string, metric *model.MetricConfig, recentOnly bool, add func([]*model.Metric)) (err error) {
	c.callGuarded("ListMetrics", func(next cloudwatch.Client) { err = next.ListMetrics(ctx, namespace, metric, recentOnly, add) })
	return err
}

// GetMetricData drops results with an unknown ID, which YACE would use as an index.
func (c guardedMetricsClient) GetMetricData(ctx context.Context, queries []*model.CloudwatchData, namespace string, start, end time.Time) (results []cloudwatch.MetricDataResult) {
	c.callGuarded("GetMetricData", func(next cloudwatch.Client) { results = next.GetMetricData(ctx, queries, namespace, start, end) })
	requested := make(map[string]bool, len(queries))
	for _, q := range queries {
		requested[q.GetMetricDataProcessingParams.QueryID] = true
	}
	return slices.DeleteFunc(results, func(r cloudwatch.MetricDataResult) bool { return !requested[r.ID] })
}

// GetMetricStatistics drops data points without a timestamp, which YACE would dereference.
func (c guardedMetricsClient) GetMetricStatistics(ctx context.Context, log *slog.Logger, dimensions []model.Dimension, namespace string, metric *model.MetricConfig) (points []*model.MetricStatisticsResult) {
	c.callGuarded("GetMetricStatistics", func(next cloudwatch.Client) {
		points = next.GetMetricStatistics(ctx, log, dimensions, namespace, metric)
	})
	return slices.DeleteFunc(points, func(p *model.MetricStatisticsResult) bool { return p.Timestamp == nil })
}
