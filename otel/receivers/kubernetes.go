package receivers

import (
	"context"
	"fmt"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sclusterreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sobjectsreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kubeletstatsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/supervise"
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
			if d.ResourceMetrics().Len() == 0 { // the result of a failed request
				return nil
			}
			m.reportData()
			return next.ConsumeMetrics(ctx, d)
		})
		if err != nil {
			return nil, err
		}

		m.Component, err = library.CreateMetrics(ctx, set, cfg, forward)
		return kubeletReceiver{m}, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(create, library.MetricsStability()))
}

type kubeletReceiver struct{ component.Component }

// Shutdown returns when ctx is done at the latest. The library waits for its request, which has no
// timeout and cannot be cancelled; the goroutine ends with that request.
func (r kubeletReceiver) Shutdown(ctx context.Context) error {
	done := make(chan error, 1)
	supervise.NewGroup(ctx).Go(func() { done <- r.Component.Shutdown(ctx) })

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("wait for the response of the kubelet: %w", ctx.Err())
	}
}

// KubernetesObjects returns the factory of the Collector's receiver for Kubernetes objects. The
// receiver is unhealthy from a failed request until the next object arrives.
func KubernetesObjects() receiver.Factory {
	library := k8sobjectsreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		m, set := newMonitor(set, "error in pulling object", "error in watching object",
			"error in listing objects for initial state", "could not retrieve a resourceVersion")
		forward, err := consumer.NewLogs(func(ctx context.Context, d plog.Logs) error {
			m.reportData()
			return next.ConsumeLogs(ctx, d)
		})
		if err != nil {
			return nil, err
		}

		m.Component, err = library.CreateLogs(ctx, set, cfg, forward)
		return m, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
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
