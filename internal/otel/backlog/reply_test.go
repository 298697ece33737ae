package backlog

import (
	"context"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
)

type fakeQuarantine struct{ records int64 }

func (f *fakeQuarantine) quarantineRecord(context.Context, queue.Record) error {
	f.records++
	return nil
}
func (f *fakeQuarantine) countQuarantined() int64 { return f.records }

func TestFailedRequestIsRetriedSplitOrQuarantined(t *testing.T) {
	f := func(records int, try deliver.Try, a deliver.Answer, want deliver.Outcome) {
		t.Helper()
		failing := &fakeQuarantine{}
		q := &signalQueue{quarantine: failing, dir: "traces", signal: wire.Traces}
		recs := slices.Repeat([]queue.Record{{Kind: uint8(wire.Traces), Items: 1}}, records)
		got := q.handleFailure(t.Context(), recs, try, Reply{Answer: a}).Outcome
		if got != want || (failing.records > 0) != (want == deliver.Kept) {
			t.Errorf("got %s with %d quarantined records; want %s", got, failing.records, want)
		}
	}
	internalError := deliver.Answer{Outcome: deliver.Failed, Broken: true}
	f(1, deliver.Try{Before: 3}, internalError, deliver.Failed)
	f(1, deliver.Try{Before: 4}, internalError, deliver.Kept)
	f(2, deliver.Try{Before: 1}, internalError, deliver.Divide)
	f(1, deliver.Try{Before: 100}, deliver.Answer{Outcome: deliver.Failed}, deliver.Failed)
	f(2, deliver.Try{}, deliver.Answer{Outcome: deliver.TooLarge}, deliver.Divide)
	f(1, deliver.Try{}, deliver.Answer{Outcome: deliver.TooLarge}, deliver.Rejected)
}
