package otelcol

import (
	"context"
	"errors"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/syslogreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
)

// syslog makes the library's receiver, which ignores the block udp if there is tcp. So for
// both it makes two.
func syslog() receiver.Factory {
	f := syslogreceiver.NewFactory()
	create := func(ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs) (receiver.Logs, error) {
		first, err := f.CreateLogs(ctx, set, cfg, next)
		udp := *cfg.(*syslogreceiver.SysLogConfig)
		if err != nil || udp.InputConfig.TCP == nil || udp.InputConfig.UDP == nil {
			return first, err
		}
		udp.StorageID = nil // the first has locked it
		udp.InputConfig.TCP, udp.InputConfig.EnableOctetCounting, udp.InputConfig.NonTransparentFramingTrailer = nil, false, nil
		second, err := f.CreateLogs(ctx, set, &udp, next)
		return both{first, second}, err
	}
	return receiver.NewFactory(f.Type(), f.CreateDefaultConfig, receiver.WithLogs(create, f.LogsStability()))
}

// both are two components as one.
type both [2]component.Component

// Start starts both.
func (b both) Start(ctx context.Context, host component.Host) error {
	return errors.Join(b[0].Start(ctx, host), b[1].Start(ctx, host))
}

// Shutdown ends both.
func (b both) Shutdown(ctx context.Context) error {
	return errors.Join(b[0].Shutdown(ctx), b[1].Shutdown(ctx))
}
