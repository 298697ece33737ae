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
		_, err = trial(f(), cfg, signals...)
		return err
	}
	for _, signal := range wire.Signals {
		ok, refusal := trial(f(), cfg, signal)
		if ok {
			return nil
		}
		err = cmp.Or(refusal, err)
	}
	return err
}

// trial reports whether f makes anything for these signals. A processor runs for a moment, since
// a sampler reads its policies only then; nothing else is started.
func trial(f component.Factory, cfg component.Config, signals ...wire.Signal) (bool, error) {
	to, nowhere := map[wire.Signal][]*Gate{}, &Outlet{}
	for _, signal := range signals {
		to[signal] = []*Gate{NewGate("nobody")}
	}
	nowhere.Set(Targets{to[wire.Metrics], to[wire.Logs], to[wire.Traces]})
	m, err := create(f, component.NewID(f.Type()), silent(), cfg, nowhere.input())
	if _, processes := f.(processor.Factory); processes && err == nil {
		if err := m.start(context.Background(), host{report: func(error) {}}); err != nil {
			return false, err
		}
	}
	_ = m.stop(context.Background()) // it has no data to lose
	return err == nil && len(m.parts) > 0, err
}
