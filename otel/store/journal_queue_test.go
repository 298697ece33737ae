package store

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
)

func TestReplaySkipsCancelledSpans(t *testing.T) {
	cfg := queue.Config{FS: vfs.NewMem(), Dir: "journal", Log: slog.New(slog.DiscardHandler)}
	ctx := t.Context()
	q := openJournalQueue(ctx, cfg, nil)
	err := errors.Join(q.appendSpans(ctx, "", newSpan("a"), time.Hour), q.appendSpans(ctx, "", newSpan("b"), time.Hour), q.cancel("", []ptrace.Traces{newSpan("a")}), q.close())
	if err != nil {
		t.Fatal(err)
	}
	q = openJournalQueue(ctx, cfg, nil)
	defer q.close()
	q.loadTombstones()
	var got []string
	q.replay(ctx, func(_ context.Context, d ptrace.Traces) error {
		for _, r := range d.ResourceSpans().All() {
			got = append(got, r.ScopeSpans().At(0).Spans().At(0).Name())
		}
		return nil
	})
	if !slices.Equal(got, []string{"b"}) {
		t.Errorf("the spans %q are replayed; want only b", got)
	}
}

func TestReplayRestoresTheTenantWhoseSpanWasNotCancelled(t *testing.T) {
	const a, b otel.Origin = `{"headers":{"tenant":["a"]}}`, `{"headers":{"tenant":["b"]}}`
	cfg := queue.Config{FS: vfs.NewMem(), Dir: "journal", Log: slog.New(slog.DiscardHandler)}
	ctx := t.Context()
	q := openJournalQueue(ctx, cfg, nil)
	err := errors.Join(q.appendSpans(ctx, a, newSpan("x"), time.Hour), q.appendSpans(ctx, b, newSpan("x"), time.Hour), q.cancel(b, []ptrace.Traces{newSpan("x")}), q.close())
	if err != nil {
		t.Fatal(err)
	}

	q = openJournalQueue(ctx, cfg, nil)
	defer q.close()
	q.loadTombstones()
	var got []otel.Origin
	q.replay(ctx, func(ctx context.Context, d ptrace.Traces) error {
		if d.SpanCount() > 0 {
			got = append(got, otel.Needs{Headers: []string{"tenant"}}.ExtractOrigin(ctx))
		}
		return nil
	})
	if !slices.Equal(got, []otel.Origin{a}) {
		t.Errorf("the spans of %q are replayed; want only that of a", got)
	}
}

// Versions without tombstones decode every record as a request.
func TestTombstoneIsRequestWithoutSpans(t *testing.T) {
	d, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(encodeTombstone("", []ptrace.Traces{newSpan("a")}, 1))
	if err != nil || d.ResourceSpans().Len() > 0 {
		t.Errorf("it has %d spans, and the error %v", d.SpanCount(), err)
	}
}
