package otel

import (
	"context"
	"errors"
	"maps"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
)

func TestRetryReachesOnlyTheTargetsThatHaveFailed(t *testing.T) {
	accepted := map[string]int{}
	failures := 3
	newTarget := func(name string) *Gate {
		g := NewGate(name)
		g.Open(Input{Logs: func(context.Context, plog.Logs) error {
			if name == "failing" && failures > 0 {
				failures--
				return errors.New("the disk is full")
			}
			accepted[name]++
			return nil
		}})
		return g
	}

	// The processor splits each request in two. Both it and the source send to "shared".
	var source, processor Outlet
	shared, splitter := newTarget("shared"), NewGate("splitter")
	splitter.Open(Input{Logs: func(ctx context.Context, d plog.Logs) error {
		return errors.Join(processor.Logs(ctx, d), processor.Logs(ctx, d))
	}})
	processor.Set(Targets{Logs: []*Gate{newTarget("failing"), shared}})
	source.Set(Targets{Logs: []*Gate{newTarget("direct"), splitter, shared}})

	var progress Progress
	for source.Logs(progress.StartAttempt(t.Context()), plog.NewLogs()) != nil {
	}
	if want := map[string]int{"direct": 1, "failing": 2, "shared": 3}; !maps.Equal(accepted, want) {
		t.Errorf("got %v; want %v", accepted, want)
	}
}
