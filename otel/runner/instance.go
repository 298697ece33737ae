// Package runner creates, starts, replaces and stops components of the OpenTelemetry Collector.
//
// A component cannot be reconfigured, so each configuration is a new [Instance]. A [Replacer]
// decides in which order the new Instance starts and the previous one stops.
package runner

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pipeline"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An Instance is a component of the collector with one configuration. It has one part for each
// signal, or a single part.
type Instance struct {
	In      connect.Consumers   // of a processor, a connector or an exporter of decoded data
	Encoded component.Component // the exporter of an EncodedFactory, or nil

	parts []component.Component
	err   error
}

// Settings are the arguments of Create.
type Settings struct {
	ID        component.ID
	Telemetry component.TelemetrySettings
	Config    component.Config
	Next      connect.Consumers // the output of the component
}

// An EncodedFactory creates a single exporter for the encoded requests of all signals.
type EncodedFactory struct {
	component.Factory // of its configuration
	Create            func(exporter.Settings, component.Config) (component.Component, error)
}

// Parts returns the components that the factory has created.
func (inst Instance) Parts() []component.Component { return inst.parts }

// addPart adds a newly created part or records its error, and reports whether it was added. An
// unsupported signal is not an error.
func (inst *Instance) addPart(part component.Component, err error) bool {
	if errors.Is(err, pipeline.ErrSignalNotSupported) {
		return false
	}

	inst.err = errors.Join(inst.err, err)
	if err == nil {
		inst.parts = append(inst.parts, part)
	}
	return err == nil
}

// Create creates a component without starting it. It skips the signals that set.Next
// does not accept.
func Create(f component.Factory, set Settings) (inst Instance, err error) {
	defer recoverAsError(&err)

	id := set.ID
	t := set.Telemetry
	cfg := set.Config
	next := set.Next

	switch f := f.(type) {
	case receiver.Factory:
		inst.createReceiver(f, receiver.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case processor.Factory:
		s := processor.Settings{ID: id, TelemetrySettings: t}
		if f.Type().String() == "memory_limiter" {
			inst.createProcessor(f, s, cfg, restoreRequests(next))
			inst.In = replaceRequests(inst.In) // its errors are temporary, unlike those of other processors
		} else {
			inst.createProcessor(f, s, cfg, next)
			inst.In = connect.Consumers{
				Metrics:   connect.MakeErrorsPermanent(inst.In.Metrics),
				Logs:      connect.MakeErrorsPermanent(inst.In.Logs),
				Traces:    connect.MakeErrorsPermanent(inst.In.Traces),
				Validated: connect.MakeErrorsPermanent(inst.In.Validated),
			}
		}
	case connector.Factory:
		inst.createConnector(f, connector.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case EncodedFactory:
		if p, err := f.Create(exporter.Settings{ID: id, TelemetrySettings: t}, cfg); inst.addPart(p, err) {
			inst.Encoded = p
		}
	case OnDemandFactory:
		inst.createOnDemand(f, exporter.Settings{ID: id, TelemetrySettings: t}, cfg)
	case exporter.Factory:
		inst.createExporter(f, exporter.Settings{ID: id, TelemetrySettings: t}, cfg)
	case extension.Factory:
		inst.addPart(f.Create(context.Background(), extension.Settings{ID: id, TelemetrySettings: t}, cfg))
	default:
		panic(fmt.Sprintf("BUG: unknown factory type %T", f))
	}

	return inst, inst.err
}

func (inst *Instance) createReceiver(
	f receiver.Factory, s receiver.Settings, cfg component.Config, next connect.Consumers,
) {
	ctx := context.Background()
	metrics, logs, traces := next.SplitBySignal()

	if metrics != nil {
		inst.addPart(f.CreateMetrics(ctx, s, cfg, metrics))
	}
	if logs != nil {
		inst.addPart(f.CreateLogs(ctx, s, cfg, logs))
	}
	if traces != nil {
		inst.addPart(f.CreateTraces(ctx, s, cfg, traces))
	}
}

func (inst *Instance) createProcessor(
	f processor.Factory, s processor.Settings, cfg component.Config, next connect.Consumers,
) {
	ctx := context.Background()
	parts := map[wire.Signal]any{}
	metrics, logs, traces := next.SplitBySignal()

	if metrics != nil {
		if p, err := f.CreateMetrics(ctx, s, cfg, metrics); inst.addPart(p, err) {
			inst.In.Metrics = p.ConsumeMetrics
			parts[wire.Metrics] = p
		}
	}
	if logs != nil {
		if p, err := f.CreateLogs(ctx, s, cfg, logs); inst.addPart(p, err) {
			inst.In.Logs = p.ConsumeLogs
			parts[wire.Logs] = p
		}
	}
	if traces != nil {
		if p, err := f.CreateTraces(ctx, s, cfg, traces); inst.addPart(p, err) {
			inst.In.Traces = p.ConsumeTraces
			parts[wire.Traces] = p
		}
	}

	decoded := inst.In
	inst.In.Validated = func(ctx context.Context, r wire.Request) error {
		if f, ok := parts[r.Signal].(connect.Forwarder); ok {
			return f.Forward(ctx, r)
		}
		return decoded.Decode(ctx, r)
	}
}

// createConnector creates a connector from traces to logs, or from any signal to metrics; divvy has
// no others. A connector to logs also runs without an output, which users rely on to discard
// traces.
func (inst *Instance) createConnector(
	f connector.Factory, s connector.Settings, cfg component.Config, next connect.Consumers,
) {
	ctx := context.Background()
	if next.Logs == nil {
		next.Logs = func(context.Context, plog.Logs) error { return nil }
	}
	metrics, logs, _ := next.SplitBySignal()

	if c, err := f.CreateTracesToLogs(ctx, s, cfg, logs); inst.addPart(c, err) {
		inst.In.Traces = c.ConsumeTraces
	}

	if metrics == nil {
		return
	}
	if c, err := f.CreateMetricsToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.In.Metrics = c.ConsumeMetrics
	}
	if c, err := f.CreateLogsToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.In.Logs = c.ConsumeLogs
	}
	if c, err := f.CreateTracesToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.In.Traces = c.ConsumeTraces
	}
}

func (inst *Instance) createExporter(f exporter.Factory, s exporter.Settings, cfg component.Config) {
	ctx := context.Background()
	if e, err := f.CreateMetrics(ctx, s, cfg); inst.addPart(e, err) {
		inst.In.Metrics = e.ConsumeMetrics
	}
	if e, err := f.CreateLogs(ctx, s, cfg); inst.addPart(e, err) {
		inst.In.Logs = e.ConsumeLogs
	}
	if e, err := f.CreateTraces(ctx, s, cfg); inst.addPart(e, err) {
		inst.In.Traces = e.ConsumeTraces
	}
}

// Start starts all parts, or none.
func (inst Instance) Start(ctx context.Context, host component.Host) error {
	for i, part := range inst.parts {
		if err := startPart(ctx, part, host); err != nil {
			return errors.Join(err, Instance{parts: inst.parts[:i+1]}.Stop(ctx))
		}
	}
	return nil
}

func startPart(ctx context.Context, part component.Component, host component.Host) (err error) {
	defer recoverAsError(&err)
	return part.Start(ctx, host)
}

// recoverAsError turns a panic into an error. Some components create channels and tickers from
// unchecked arguments, and a reload must not crash the process.
func recoverAsError(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("a number or a duration that must be positive may be zero or negative (%v)", r)
	}
}

// Stop shuts all parts down and waits for them.
func (inst Instance) Stop(ctx context.Context) error {
	var errs []error
	for _, part := range inst.parts {
		errs = append(errs, part.Shutdown(ctx))
	}
	return errors.Join(errs...)
}
