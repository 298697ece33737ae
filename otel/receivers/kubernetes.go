package receivers

import (
	"context"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sclusterreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kubeletstatsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver"
)

// KubeletStats returns the factory of the Collector's receiver for the statistics of a kubelet. The
// receiver is unhealthy while its requests fail.
func KubeletStats() receiver.Factory {
	library := kubeletstatsreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Metrics,
	) (receiver.Metrics, error) {
		m, set := newMonitor(set, "Error scraping metrics")
		forward, err := consumer.NewMetrics(func(ctx context.Context, d pmetric.Metrics) error {
			if d.ResourceMetrics().Len() > 0 { // a failed request has no result
				m.reportData()
			}
			return next.ConsumeMetrics(ctx, d)
		})
		if err != nil {
			return nil, err
		}

		m.Component, err = library.CreateMetrics(ctx, set, cfg, forward)
		return m, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(create, library.MetricsStability()))
}

// clusterReceiversMu guards the library's global map of receivers, which has no lock of its own.
// Creating a receiver and shutting it down both change the map, and do no I/O.
var clusterReceiversMu sync.Mutex

// KubernetesCluster returns the factory of the Collector's receiver for the state of a cluster.
func KubernetesCluster() receiver.Factory {
	library := k8sclusterreceiver.NewFactory()
	createMetrics := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Metrics,
	) (receiver.Metrics, error) {
		clusterReceiversMu.Lock()
		defer clusterReceiversMu.Unlock()

		r, err := library.CreateMetrics(ctx, set, cfg, next)
		return clusterReceiver{r}, err
	}
	createLogs := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		clusterReceiversMu.Lock()
		defer clusterReceiversMu.Unlock()

		r, err := library.CreateLogs(ctx, set, cfg, next)
		return clusterReceiver{r}, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(createMetrics, library.MetricsStability()),
		receiver.WithLogs(createLogs, library.LogsStability()))
}

type clusterReceiver struct{ component.Component }

// Shutdown implements component.Component.
func (r clusterReceiver) Shutdown(ctx context.Context) error {
	clusterReceiversMu.Lock()
	defer clusterReceiversMu.Unlock()
	return r.Component.Shutdown(ctx)
}
