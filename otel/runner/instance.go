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

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An instance is a component of the collector with one configuration. It has one part for each
// signal, or a single part.
type instance struct {
	in    otel.Input // of a processor, a connector or an exporter
	parts []component.Component
	err   error

	mayHang bool // its Shutdown waits for a collection, and ignores its context

	// These are set for an exporter whose calls may retry without end.
	calls       context.Context
	cancelCalls func()
}

// instanceSettings are the arguments of createInstance.
type instanceSettings struct {
	id        component.ID
	telemetry component.TelemetrySettings
	config    component.Config
	next      otel.Input // the output of the component
}

// addPart adds a newly created part or records its error, and reports whether it was added. An
// unsupported signal is not an error.
func (inst *instance) addPart(part component.Component, err error) bool {
	if errors.Is(err, pipeline.ErrSignalNotSupported) {
		return false
	}

	inst.err = errors.Join(inst.err, err)
	if err == nil {
		inst.parts = append(inst.parts, part)
	}
	return err == nil
}

// createInstance creates a component without starting it. It skips the signals that set.next
// does not accept.
func createInstance(f component.Factory, set instanceSettings) (inst instance, err error) {
	defer recoverAsError(&err)

	id := set.id
	t := set.telemetry
	cfg := set.config
	next := set.next

	switch f := f.(type) {
	case receiver.Factory:
		inst.createReceiver(f, receiver.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case processor.Factory:
		s := processor.Settings{ID: id, TelemetrySettings: t}
		if f.Type().String() == "memory_limiter" {
			inst.createProcessor(f, s, cfg, restoreRequests(next))
			inst.in = replaceRequests(inst.in) // its errors are temporary, unlike those of other processors
		} else {
			inst.createProcessor(f, s, cfg, next)
			inst.in = otel.Input{
				Metrics:   otel.MakeErrorsPermanent(inst.in.Metrics),
				Logs:      otel.MakeErrorsPermanent(inst.in.Logs),
				Traces:    otel.MakeErrorsPermanent(inst.in.Traces),
				Validated: otel.MakeErrorsPermanent(inst.in.Validated),
			}
		}
	case connector.Factory:
		inst.createConnector(f, connector.Settings{ID: id, TelemetrySettings: t}, cfg, next)
	case PosterFactory:
		if p, err := f.Create(exporter.Settings{ID: id, TelemetrySettings: t}, cfg); inst.addPart(p, err) {
			inst.in.Encoded = p.Post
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

func (inst *instance) createReceiver(
	f receiver.Factory, s receiver.Settings, cfg component.Config, next otel.Input,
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

func (inst *instance) createProcessor(
	f processor.Factory, s processor.Settings, cfg component.Config, next otel.Input,
) {
	ctx := context.Background()
	parts := map[wire.Signal]any{}
	metrics, logs, traces := next.SplitBySignal()

	if metrics != nil {
		if p, err := f.CreateMetrics(ctx, s, cfg, metrics); inst.addPart(p, err) {
			inst.in.Metrics = p.ConsumeMetrics
			parts[wire.Metrics] = p
		}
	}
	if logs != nil {
		if p, err := f.CreateLogs(ctx, s, cfg, logs); inst.addPart(p, err) {
			inst.in.Logs = p.ConsumeLogs
			parts[wire.Logs] = p
		}
	}
	if traces != nil {
		if p, err := f.CreateTraces(ctx, s, cfg, traces); inst.addPart(p, err) {
			inst.in.Traces = p.ConsumeTraces
			parts[wire.Traces] = p
		}
	}

	decoded := inst.in
	inst.in.Validated = func(ctx context.Context, r wire.Request) error {
		if f, ok := parts[r.Signal].(otel.Forwarder); ok {
			return f.Forward(ctx, r)
		}
		return decoded.Decode(ctx, r)
	}
}

// createConnector creates a connector from traces to logs, or from any signal to metrics; divvy has
// no others. A connector to logs also runs without an output, which users rely on to discard
// traces.
func (inst *instance) createConnector(
	f connector.Factory, s connector.Settings, cfg component.Config, next otel.Input,
) {
	ctx := context.Background()
	if next.Logs == nil {
		next.Logs = func(context.Context, plog.Logs) error { return nil }
	}
	metrics, logs, _ := next.SplitBySignal()

	if c, err := f.CreateTracesToLogs(ctx, s, cfg, logs); inst.addPart(c, err) {
		inst.in.Traces = c.ConsumeTraces
	}

	if metrics == nil {
		return
	}
	if c, err := f.CreateMetricsToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.in.Metrics = c.ConsumeMetrics
	}
	if c, err := f.CreateLogsToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.in.Logs = c.ConsumeLogs
	}
	if c, err := f.CreateTracesToMetrics(ctx, s, cfg, metrics); inst.addPart(c, err) {
		inst.in.Traces = c.ConsumeTraces
	}
}

func (inst *instance) createExporter(f exporter.Factory, s exporter.Settings, cfg component.Config) {
	ctx := context.Background()
	if e, err := f.CreateMetrics(ctx, s, cfg); inst.addPart(e, err) {
		inst.in.Metrics = e.ConsumeMetrics
	}
	if e, err := f.CreateLogs(ctx, s, cfg); inst.addPart(e, err) {
		inst.in.Logs = e.ConsumeLogs
	}
	if e, err := f.CreateTraces(ctx, s, cfg); inst.addPart(e, err) {
		inst.in.Traces = e.ConsumeTraces
	}
}

// start starts all parts, or none.
func (inst instance) start(ctx context.Context, host component.Host) error {
	for i, part := range inst.parts {
		if err := startPart(ctx, part, host); err != nil {
			return errors.Join(err, instance{parts: inst.parts[:i+1]}.stop(ctx))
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

// stop shuts all parts down and waits for them.
func (inst instance) stop(ctx context.Context) error {
	var errs []error
	for _, part := range inst.parts {
		errs = append(errs, part.Shutdown(ctx))
	}
	return errors.Join(errs...)
}
