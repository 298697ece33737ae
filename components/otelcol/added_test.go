package otelcol

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/grafana/alloy/syntax"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/spanprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/exporterhelper"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

func TestAddedComponentsPassData(t *testing.T) {
	b := newBackend(t)
	config := b.buildConfig("", "", `
otelcol.receiver.added "x" { http { endpoint = IN }; output { traces = [otelcol.processor.added.x.input] } }
otelcol.processor.added "x" { name { from_attributes = ["card"] }; output { traces = [otelcol.exporter.added.x.input] } }
otelcol.exporter.added "x" { encoding = "json"; client { endpoint = URL; compression = "none" }; sending_queue { max_bytes = 100000000 } }`)
	startNode(t, t.TempDir(), config,
		Receiver("added", otlpreceiver.NewFactory),
		Processor("added", spanprocessor.NewFactory),
		Exporter("added", otlphttpexporter.NewFactory))

	postJSON(t, b.in, "traces", checkoutTrace)
	b.awaitTexts(`"name":"4111"`)
}

// A database may allow only the tables of one signal, and may be down at first.
func TestAddedExporterStartsOnlyForItsSignalsAndAgainAfterAFailure(t *testing.T) {
	var traceStarts, logStarts, spans atomic.Int32
	startTraces := func(context.Context, component.Host) error {
		if traceStarts.Add(1) == 1 {
			return consumererror.NewPermanent(errors.New("not yet"))
		}
		return nil
	}
	startLogs := func(context.Context, component.Host) error {
		logStarts.Add(1)
		return errors.New("denied")
	}

	createTraces := func(ctx context.Context, s exporter.Settings, cfg component.Config) (exporter.Traces, error) {
		count := func(_ context.Context, d ptrace.Traces) error {
			spans.Add(int32(d.SpanCount()))
			return nil
		}
		return exporterhelper.NewTraces(ctx, s, cfg, count, exporterhelper.WithStart(startTraces))
	}
	createLogs := func(ctx context.Context, s exporter.Settings, cfg component.Config) (exporter.Logs, error) {
		ignore := func(context.Context, plog.Logs) error { return nil }
		return exporterhelper.NewLogs(ctx, s, cfg, ignore, exporterhelper.WithStart(startLogs))
	}
	newFactory := func() exporter.Factory {
		return exporter.NewFactory(component.MustNewType("added"), func() component.Config { return &struct{}{} },
			exporter.WithTraces(createTraces, component.StabilityLevelBeta),
			exporter.WithLogs(createLogs, component.StabilityLevelBeta))
	}

	b := newBackend(t)
	config := b.buildConfig("", "", `
otelcol.receiver.otlp "x" { http { endpoint = IN }; output { traces = [otelcol.exporter.added.x.input] } }
otelcol.exporter.added "x" { }`)
	startNode(t, t.TempDir(), config, Exporter("added", newFactory))
	postJSON(t, b.in, "traces", checkoutTrace)

	waitFor(t, func() bool { return spans.Load() > 0 }, func() string { return "no span has arrived" })
	if traceStarts.Load() != 2 || logStarts.Load() != 0 {
		t.Errorf("%d starts for traces and %d for logs, want 2 and 0", traceStarts.Load(), logStarts.Load())
	}
}

func TestAddedExporterNeedsNoQueueSettings(t *testing.T) {
	k := Exporter("added", func() exporter.Factory {
		return exporter.NewFactory(component.MustNewType("added"), func() component.Config { return &struct{}{} })
	})
	if err := k.Check(reflect.Zero(k.Arguments()).Interface()); err != nil {
		t.Error(err)
	}
}

// Under another name, a factory lacks the exceptions of its built-in type.
func TestEveryFactoryCanBeAddedAndStaysOutOfTrials(t *testing.T) {
	for _, builtIn := range listCollectorKinds() {
		var k kinds.Kind
		switch f := builtIn.factory().(type) {
		case receiver.Factory:
			k = Receiver("added", func() receiver.Factory { return f })
		case processor.Factory:
			k = Processor("added", func() processor.Factory { return f })
		case exporter.Factory:
			k = Exporter("added", func() exporter.Factory { return f })
		default:
			continue
		}

		if _, err := syntax.Marshal(reflect.New(k.Arguments()).Interface()); err != nil {
			t.Errorf("%s: %v", builtIn.name, err)
		}
		if k.Traits.Has(kinds.OnlyReads | kinds.RunsOffline) {
			t.Errorf("a trial would run %s", builtIn.name)
		}
	}
}
