package exporter

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus-community/stackdriver_exporter/collectors"
	"github.com/prometheus-community/stackdriver_exporter/delta"
	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/monitoring/v3"
	"google.golang.org/api/option"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// GCP returns the component type prometheus.exporter.gcp.
func GCP() component.Kind { return exportercore.NewKind("gcp", openGCP) }

// gcpArguments are the arguments of prometheus.exporter.gcp. Their YAML must not change, because
// the instance label is its hash, as in Alloy.
type gcpArguments struct {
	Projects      []string      `alloy:"project_ids,attr" yaml:"project_ids"`
	Prefixes      []string      `alloy:"metrics_prefixes,attr" yaml:"metrics_prefixes"`
	Filters       []string      `alloy:"extra_filters,attr,optional" yaml:"extra_filters"` // PREFIX:FILTER
	Interval      time.Duration `alloy:"request_interval,attr,optional" yaml:"request_interval"`
	Offset        time.Duration `alloy:"request_offset,attr,optional" yaml:"request_offset"`
	IngestDelay   bool          `alloy:"ingest_delay,attr,optional" yaml:"ingest_delay"`
	DropDelegated bool          `alloy:"drop_delegated_projects,attr,optional" yaml:"drop_delegated_projects"`
	Timeout       time.Duration `alloy:"gcp_client_timeout,attr,optional" yaml:"gcp_client_timeout"`
}

// SetToDefault sets the documented defaults.
func (a *gcpArguments) SetToDefault() {
	*a = gcpArguments{Interval: 5 * time.Minute, Timeout: 15 * time.Second}
}

// Validate reports empty lists, and filters that match no requested metrics.
func (a *gcpArguments) Validate() error {
	var errs []error
	if len(a.Projects) == 0 || len(a.Prefixes) == 0 {
		errs = append(errs, errors.New("project_ids and metrics_prefixes must not be empty"))
	}

	for _, f := range a.Filters {
		filterPrefix, _, ok := strings.Cut(f, ":")
		if !ok {
			errs = append(errs, fmt.Errorf("extra_filters: %q must be PREFIX:FILTER", f))
			continue
		}

		used := false
		for _, prefix := range a.Prefixes {
			used = used || strings.HasPrefix(prefix, filterPrefix)
		}
		if !used {
			errs = append(errs, fmt.Errorf("extra_filters: %q has no effect: no metrics_prefixes begin with %s", f, filterPrefix))
		}
	}
	return errors.Join(errs...)
}

// hashArguments returns the instance label of an exporter that has no address.
func hashArguments(arguments any) string {
	text, err := yaml.Marshal(arguments)
	if err != nil {
		panic(fmt.Sprintf("BUG: cannot encode the arguments as YAML: %v", err))
	}
	return fmt.Sprintf("%x", md5.Sum(text))
}

func openGCP(env component.Env, a gcpArguments) (*exportercore.Source, error) {
	handler := exportercore.NewLazyHandler()
	return &exportercore.Source{Instance: hashArguments(a), Metrics: handler, Run: func(ctx context.Context) {
		client, err := google.DefaultClient(ctx, monitoring.MonitoringReadScope)
		if err != nil {
			env.Log.Error("cannot log in to Google Cloud", "err", err)
			return
		}

		client.Timeout = a.Timeout
		list, err := a.newCollectors(ctx, env, client)
		if err != nil {
			env.Log.Error("cannot create the collectors for Google Cloud", "err", err)
			return
		}

		handler.SetHandler(exportercore.NewMetricsHandler("gcp_exporter", list...))
		<-ctx.Done()
		client.CloseIdleConnections()
	}}, nil
}

// newCollectors returns one collector per project. The collectors fill missing labels with empty
// values and aggregate deltas into counters.
func (a *gcpArguments) newCollectors(ctx context.Context, env component.Env, client *http.Client, options ...option.ClientOption) ([]prometheus.Collector, error) {
	guarded := *client
	guarded.Transport = gcpTransport{client.Transport}
	service, err := monitoring.NewService(ctx, append(options, option.WithHTTPClient(&guarded))...)
	if err != nil {
		return nil, err
	}

	o := collectors.MonitoringCollectorOptions{
		MetricTypePrefixes:    a.Prefixes,
		RequestInterval:       a.Interval,
		RequestOffset:         a.Offset,
		IngestDelay:           a.IngestDelay,
		DropDelegatedProjects: a.DropDelegated,
		FillMissingLabels:     true,
		AggregateDeltas:       true,
	}
	for _, f := range a.Filters {
		prefix, query, _ := strings.Cut(f, ":")
		o.ExtraFilters = append(o.ExtraFilters, collectors.MetricFilter{TargetedMetricPrefix: prefix, FilterQuery: query})
	}

	const deltaTTL = 30 * time.Minute
	var list []prometheus.Collector
	for _, project := range a.Projects {
		c, err := collectors.NewMonitoringCollector(project, service, o, env.Log,
			delta.NewInMemoryCounterStore(env.Log, deltaTTL), delta.NewInMemoryHistogramStore(env.Log, deltaTTL))
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}
