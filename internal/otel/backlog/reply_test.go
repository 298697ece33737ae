package backlog

import (
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
)

func TestFailedRequestIsRetriedSplitOrDropped(t *testing.T) {
	f := func(records int, a deliver.Answer, want deliver.Outcome) {
		t.Helper()
		q := &signalQueue{dir: "traces", signal: wire.Traces}
		recs := slices.Repeat([]queue.Record{{Kind: uint8(wire.Traces), Items: 1}}, records)

		if got := q.handleFailure(recs, Reply{Answer: a}).Outcome; got != want {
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
