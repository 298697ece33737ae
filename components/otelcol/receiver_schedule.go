package otelcol

import (
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetricsreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/k8sclusterreceiver"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kubeletstatsreceiver"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/otel/runner"
)

// clusterSyncTimeout is how long otelcol.receiver.k8s_cluster waits for its first lists. It never collects
// if they take longer.
const clusterSyncTimeout = 10 * time.Minute

// findSchedule returns the schedule of a receiver that polls, and zero for any other component.
func findSchedule(cfg component.Config) runner.Schedule {
	switch c := cfg.(type) {
	case *hostmetricsreceiver.Config:
		return runner.Schedule{Delay: c.ControllerConfig.InitialDelay, Interval: c.ControllerConfig.CollectionInterval}
	case *kubeletstatsreceiver.Config:
		return runner.Schedule{Delay: c.ControllerConfig.InitialDelay, Interval: c.ControllerConfig.CollectionInterval}
	case *k8sclusterreceiver.Config:
		return runner.Schedule{Delay: clusterSyncTimeout, Interval: c.CollectionInterval}
	}
	return runner.Schedule{}
}
