package otel

import (
	"context"
	"errors"
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestItemsThatAreNotForwardedAreCountedByRole(t *testing.T) {
	f := func(role Role, result error, want accounting.Counts) {
		t.Helper()
		c := &inputCounter{ledger: accounting.NewLedger(), feed: (*live.Feed)(nil), role: role}
		err := countInput(t.Context(), c, wire.Request{Signal: wire.Traces, Items: 3}, func(context.Context) error { return result })
		got := c.ledger.CountAdded(accounting.Spans)
		if !errors.Is(err, result) || got != want {
			t.Errorf("got %+v, %v; want %+v, %v", got, err, want, result)
		}
	}
	f(Filters, nil, accounting.Counts{Dropped: 3})
	f(Converts, nil, accounting.Counts{Out: 3, Merged: 3})
	f(Holds, nil, accounting.Counts{Held: 3})
	f(Queues, nil, accounting.Counts{})
	f(Filters, errors.New("invalid"), accounting.Counts{Failed: 3})
	f(Filters, errStopped, accounting.Counts{Failed: 3, Returned: 3})
}
