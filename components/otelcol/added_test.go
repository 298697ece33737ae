package otelcol

import (
	"reflect"
	"testing"

	"github.com/grafana/alloy/syntax"
	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/spanprocessor"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	"github.com/divvy-collector/divvy/internal/runtime/trait"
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
		if k.Traits.Has(trait.OnlyReads | trait.RunsOffline) {
			t.Errorf("a trial would run %s", builtIn.name)
		}
	}
}
