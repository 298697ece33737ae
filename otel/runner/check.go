package runner

import (
	"cmp"
	"context"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Check returns the error of creating the component from cfg for the given signals, such as an
// expression that does not parse. Without signals, it is enough that it can be created for any one.
func Check(f func() component.Factory, cfg component.Config, signals ...wire.Signal) (err error) {
	if len(signals) > 0 {
		_, err = tryCreate(f(), cfg, signals...)
		return err
	}

	for _, signal := range wire.Signals {
		ok, createErr := tryCreate(f(), cfg, signal)
		if ok {
			return nil
		}
		err = cmp.Or(createErr, err)
	}
	return err
}

// tryCreate reports whether f creates a component for these signals. A processor is also started
// and stopped, since a sampler parses its policies only at the start. Other components are not
// started.
func tryCreate(f component.Factory, cfg component.Config, signals ...wire.Signal) (bool, error) {
	to := map[wire.Signal][]*otel.Gate{}
	for _, signal := range signals {
		to[signal] = []*otel.Gate{otel.NewGate("unused")}
	}
	outlet := &otel.Outlet{}
	outlet.Set(otel.Targets{Metrics: to[wire.Metrics], Logs: to[wire.Logs], Traces: to[wire.Traces]})

	inst, err := createInstance(f, instanceSettings{
		id:        component.NewID(f.Type()),
		telemetry: instrument.NewNopTelemetry(),
		config:    cfg,
		next:      outlet.AsInput(),
	})

	if _, isProcessor := f.(processor.Factory); isProcessor && err == nil {
		if err := inst.start(context.Background(), instanceHost{onStatus: func(error) {}}); err != nil {
			return false, err
		}
	}
	_ = inst.stop(context.Background()) // it has no data to lose
	return err == nil && len(inst.parts) > 0, err
}
