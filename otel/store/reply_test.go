package store

import (
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

func TestFailedRequestIsRetriedSplitOrDropped(t *testing.T) {
	f := func(records int, a deliver.Answer, want deliver.Outcome) {
		t.Helper()
		q := &signalQueue{dir: "traces", signal: wire.Traces}
		recs := slices.Repeat([]queue.Record{{Kind: uint8(wire.Traces), Items: 1}}, records)

		if got := q.handleFailure(recs, otel.Reply{Answer: a}).Outcome; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	internalError := deliver.Answer{Outcome: deliver.Failed, Broken: true}
	f(1, internalError, deliver.Failed)
	f(2, internalError, deliver.Divide)
	f(2, deliver.Answer{Outcome: deliver.Failed}, deliver.Failed)
	f(2, deliver.Answer{Outcome: deliver.TooLarge}, deliver.Divide)
	f(1, deliver.Answer{Outcome: deliver.TooLarge}, deliver.Rejected)
}

func TestRolledBackMetricsAreDividedByTarget(t *testing.T) {
	f := func(want deliver.Outcome, instances ...string) {
		t.Helper()
		metrics := pmetric.NewMetrics()
		for _, instance := range instances {
			r := metrics.ResourceMetrics().AppendEmpty()
			r.Resource().Attributes().PutStr("service.instance.id", instance)
			r.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge().DataPoints().AppendEmpty()
		}
		body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(metrics)
		rec := entry{Signal: wire.Metrics, Items: len(instances), Body: body}.encode(queue.Record{})

		q := &signalQueue{signal: wire.Metrics}
		rejection := otel.Reply{Outcome: deliver.Rejected, Stored: otel.StoredNothing}
		if got := q.handleFailure([]queue.Record{rec}, rejection).Outcome; got != want {
			t.Errorf("%v: got %s, want %s", instances, got, want)
		}
	}

	f(deliver.Divide, "a", "b")
	f(deliver.Rejected, "a", "a")
}
