package otel

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// newSpan returns traces with one span.
func newSpan(name string) ptrace.Traces {
	d := ptrace.NewTraces()
	d.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty().SetName(name)
	return d
}

func firstSpanName(d ptrace.Traces) string {
	return d.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Name()
}

func TestCallWaitsUntilGateOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, got := NewGate("next"), make(chan string, 1)
		go func() {
			time.Sleep(StartTimeout / 2)
			d.Open(Input{Traces: func(_ context.Context, d ptrace.Traces) error { got <- firstSpanName(d); return nil }})
		}()
		if err := d.Traces(t.Context(), newSpan("early")); err != nil || <-got != "early" {
			t.Error(err)
		}
		if err := NewGate("never").Traces(t.Context(), newSpan("a")); !errors.Is(err, ErrNotStarted) || consumererror.IsPermanent(err) {
			t.Errorf("got %v", err)
		}
	})
}

// A component is stopped only after all calls to it have returned.
func TestOpenWaitsForCallsToPreviousInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewGate("next")
		leave := make(chan struct{})
		left := false
		d.Open(Input{Traces: func(context.Context, ptrace.Traces) error { <-leave; left = true; return nil }})
		go func() { _ = d.Traces(t.Context(), newSpan("slow")) }()
		synctest.Wait()
		go func() { time.Sleep(time.Second); close(leave) }()
		d.Open(Input{})
		if !left {
			t.Error("Open returned while a call was in progress")
		}
		if err := d.Traces(t.Context(), newSpan("a")); !consumererror.IsPermanent(err) {
			t.Errorf("an unsupported signal returns %v", err)
		}
	})
}

// A target may modify and retain its data without affecting the other targets.
func TestTargetsGetDataOfTheirOwn(t *testing.T) {
	var gates []*Gate
	var got []ptrace.Traces
	for range 3 {
		d := NewGate("next")
		d.Open(Input{Traces: func(_ context.Context, d ptrace.Traces) error {
			got = append(got, d)
			if firstSpanName(d) != "a" {
				t.Errorf("the data was changed to %q", firstSpanName(d))
			}
			d.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).SetName("changed")
			return nil
		}})
		gates = append(gates, d)
	}
	var o Outlet
	o.Set(Targets{Traces: gates})
	if err := o.Traces(t.Context(), newSpan("a")); err != nil || len(got) != 3 {
		t.Errorf("%d targets, %v", len(got), err)
	}
}

// Data that one target rejects permanently is sent again if another target has failed temporarily.
func TestErrorIsPermanentOnlyIfAllErrorsAre(t *testing.T) {
	f := func(permanent bool, errs ...error) {
		t.Helper()
		var gates []*Gate
		for _, err := range errs {
			d := NewGate("next")
			d.Open(Input{Traces: func(context.Context, ptrace.Traces) error { return err }})
			gates = append(gates, d)
		}
		var o Outlet
		o.Set(Targets{Traces: gates})
		if err := o.Traces(t.Context(), newSpan("a")); err == nil || consumererror.IsPermanent(err) != permanent {
			t.Errorf("%v gives %v", errs, err)
		}
	}
	never, later := consumererror.NewPermanent(errors.New("never")), errors.New("later")
	f(true, never)
	f(true, never, never)
	f(true, nil, never)
	f(false, later)
	f(false, never, later)
}

func TestCloseRejectsNewCallsAndWaitsForOldOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newInputSwitch("next")
		s.open(Input{Traces: func(context.Context, ptrace.Traces) error { return nil }})
		h, err := s.acquire(t.Context())
		if err != nil || h.Traces == nil {
			t.Fatalf("got %v, %v", h, err)
		}
		defer h.release()
		var closed atomic.Bool
		go func() { s.close(); closed.Store(true) }()
		synctest.Wait()
		if _, err := s.acquire(t.Context()); !errors.Is(err, errStopped) {
			t.Errorf("a call during Close returns %v", err)
		}
		if closed.Load() {
			t.Error("Close returned while a call was in progress")
		}
	})
}
