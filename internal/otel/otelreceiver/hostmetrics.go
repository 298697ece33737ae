package otelreceiver

import (
	"context"
	"fmt"
	"os"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetricsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
)

// HostMetrics returns the factory of the Collector's receiver for the metrics of a host. It checks
// root_path when it creates a receiver, so that validation can omit this setting.
func HostMetrics() receiver.Factory {
	library := hostmetricsreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Metrics,
	) (receiver.Metrics, error) {
		if root := cfg.(*hostmetricsreceiver.Config).RootPath; root != "" {
			if _, err := os.Stat(root); err != nil {
				return nil, fmt.Errorf("open root_path: %w; mount the file system of the host there", err)
			}
		}
		return library.CreateMetrics(ctx, set, cfg, next)
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(create, library.MetricsStability()),
		receiver.WithLogs(library.CreateLogs, library.LogsStability()))
}
