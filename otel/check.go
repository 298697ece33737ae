package otel

import (
	"cmp"
	"context"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/processor"

	"github.com/divvy-collector/divvy/otel/wire"
)

// Check reports what the component would refuse when it is made of cfg for some signals, such as
// an expression that does not parse. Without signals it is enough if it can be made for one.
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

// tryCreate reports whether f makes anything for these signals. A processor runs for a moment, since
// a sampler reads its policies only then; nothing else is started.
func tryCreate(f component.Factory, cfg component.Config, signals ...wire.Signal) (bool, error) {
	to, outlet := map[wire.Signal][]*Gate{}, &Outlet{}
	for _, signal := range signals {
		to[signal] = []*Gate{NewGate("nobody")}
	}
	outlet.Set(Targets{to[wire.Metrics], to[wire.Logs], to[wire.Traces]})
	m, err := createInstance(f, component.NewID(f.Type()), newNopTelemetry(), cfg, outlet.asInput())
	if _, isProcessor := f.(processor.Factory); isProcessor && err == nil {
		if err := m.start(context.Background(), host{report: func(error) {}}); err != nil {
			return false, err
		}
	}
	_ = m.stop(context.Background()) // it has no data to lose
	return err == nil && len(m.parts) > 0, err
}
