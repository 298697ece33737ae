package connect

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestCloseRejectsNewCallsAndWaitsForOldOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSwitch[string]("next")
		s.Open("a")
		h, err := s.Acquire(t.Context())
		if err != nil || h.Value != "a" {
			t.Fatalf("got %v, %v", h, err)
		}
		defer h.Release()
		var closed atomic.Bool
		go func() { s.Close(); closed.Store(true) }()
		synctest.Wait()
		if _, err := s.Acquire(t.Context()); !errors.Is(err, errStopped) {
			t.Errorf("a call during Close returns %v", err)
		}
		if closed.Load() {
			t.Error("Close returned while a call was in progress")
		}
	})
}

func TestItemsThatAreNotForwardedAreCountedByRole(t *testing.T) {
	f := func(role Role, result error, want accounting.Counts) {
		t.Helper()
		c := &InputCounter{Ledger: accounting.NewLedger(), Feed: (*live.Feed)(nil), Role: role}
		err := CountCall(t.Context(), c, wire.Request{Signal: wire.Traces, Items: 3}, func(context.Context) error { return result })
		got := c.Ledger.CountAdded(accounting.Spans)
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
