package receivers

import (
	"context"
	"fmt"
	"os"
	"sync"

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

		bootTimeMu.Lock()
		defer bootTimeMu.Unlock()
		r, err := library.CreateMetrics(ctx, set, cfg, next)
		if err != nil {
			return nil, err
		}
		return hostReceiver{r}, nil
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(create, library.MetricsStability()),
		receiver.WithLogs(library.CreateLogs, library.LogsStability()))
}

// bootTimeMu is held while a receiver is created or started. Each creation sets global variables
// with gopsutil's EnableBootTimeCache, and scrapers read one of them when they start. The scraper
// for processes reads the other in each scrape, where no lock can be added; its value never changes
// after the first creation. The lock can go when gopsutil synchronises these variables.
var bootTimeMu sync.Mutex

// A hostReceiver holds bootTimeMu while it starts.
type hostReceiver struct{ receiver.Metrics }

func (r hostReceiver) Start(ctx context.Context, host component.Host) error {
	bootTimeMu.Lock()
	defer bootTimeMu.Unlock()
	return r.Metrics.Start(ctx, host)
}
