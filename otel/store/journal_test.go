package store

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/otel"
)

func TestJournalReplaysHeldSpansAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// run sends a span every ten seconds. It returns the spans that the sampler received, and
		// the disk as a crash before the shutdown would have left it.
		run := func(disk *vfs.Mem, names ...string) (got []string, crashed *vfs.Mem) {
			sampler := otel.NewGate("sampler")
			sampler.Open(otel.Input{Traces: func(_ context.Context, d ptrace.Traces) error {
				got = append(got, firstSpanName(d))
				return nil
			}})
			j := NewJournal("journal", slog.New(slog.DiscardHandler), sampler)
			j.cfg.FS = disk
			j.Hold(25 * time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- j.Run(ctx, sampler.Close) }()
			for _, name := range names {
				if err := j.Gate().Traces(ctx, newSpan(name)); err != nil {
					t.Error(err)
				}
				time.Sleep(10 * time.Second)
			}
			synctest.Wait()
			crashed = disk.Crash()
			cancel()
			if err := <-done; err != nil {
				t.Error(err)
			}
			return got, crashed
		}
		ended := vfs.NewMem()
		_, crashed := run(ended, "a", "b", "c", "d")
		if got, _ := run(ended); len(got) > 0 {
			t.Errorf("after a clean shutdown the sampler gets %q again", got)
		}
		_, crashed = run(crashed, "e")
		if got, _ := run(crashed); !slices.Equal(got, []string{"c", "d", "e"}) {
			t.Errorf("after two crashes the sampler gets %q", got)
		}
	})
}

// A fakeTracker reports the first span as undecided until isDecided is set.
type fakeTracker struct {
	first     time.Time
	isDecided atomic.Bool
	replayed  []string
}

func (f *fakeTracker) NoteReplayed(_ otel.Origin, d ptrace.Traces) {
	f.replayed = append(f.replayed, firstSpanName(d))
}

func (f *fakeTracker) FindOldest() time.Time {
	if f.isDecided.Load() {
		return time.Now()
	}
	return f.first
}

func TestJournalKeepsUndecidedSpansBeyondTheHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := func(disk *vfs.Mem) (j *Journal, tracker *fakeTracker, stop func()) {
			sampler := otel.NewGate("sampler")
			sampler.Open(otel.Input{Traces: func(context.Context, ptrace.Traces) error { return nil }})
			j, tracker = NewJournal("journal", slog.New(slog.DiscardHandler), sampler), &fakeTracker{first: time.Now()}
			j.cfg.FS, j.Tracker = disk, tracker
			j.Hold(5 * time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			wg.Go(func() { _ = j.Run(ctx, sampler.Close) })
			synctest.Wait()
			return j, tracker, func() { cancel(); wg.Wait() }
		}
		disk := vfs.NewMem()
		requireReplay := func(want ...string) {
			t.Helper()
			synctest.Sleep(time.Minute)
			_, tracker, stop := start(disk.Crash())
			stop()
			if !slices.Equal(tracker.replayed, want) {
				t.Errorf("the spans %q are replayed, want %q", tracker.replayed, want)
			}
		}
		j, tracker, stop := start(disk)
		defer stop()
		if err := j.Gate().Traces(t.Context(), newSpan("a")); err != nil {
			t.Fatal(err)
		}
		requireReplay("a")
		tracker.isDecided.Store(true)
		requireReplay()
	})
}

// Each step writes a span, cancels it ("-"), or waits for more than half of the hold.
func TestJournalDoesNotReplayCancelledSpans(t *testing.T) {
	f := func(steps string, want ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			run := func(disk *vfs.Mem, steps []string) (replayed []string, crashed *vfs.Mem) {
				sampler, tracker := otel.NewGate("sampler"), &fakeTracker{}
				sampler.Open(otel.Input{Traces: func(context.Context, ptrace.Traces) error { return nil }})
				tracker.isDecided.Store(true)
				j := NewJournal("journal", slog.New(slog.DiscardHandler), sampler)
				j.cfg.FS, j.Tracker = disk, tracker
				j.Hold(10 * time.Second)
				ctx, cancel := context.WithCancel(t.Context())
				var wg sync.WaitGroup
				defer wg.Wait()
				defer cancel()
				wg.Go(func() { _ = j.Run(ctx, sampler.Close) })
				for _, step := range steps {
					if name, ok := strings.CutPrefix(step, "-"); ok {
						j.Cancel("", []ptrace.Traces{newSpan(name)})
					} else if step == "wait" {
						time.Sleep(6 * time.Second)
					} else if err := j.Gate().Traces(ctx, newSpan(step)); err != nil {
						t.Error(err)
					}
				}
				synctest.Wait()
				return tracker.replayed, disk.Crash()
			}
			_, crashed := run(vfs.NewMem(), strings.Fields(steps))
			if got, _ := run(crashed, nil); !slices.Equal(got, want) {
				t.Errorf("%s: the spans %q are replayed, want %q", steps, got, want)
			}
		})
	}
	f("a b -a", "b")
	f("a a -a", "a")
	f("a -a a", "a")
	f("a -a a -a")
	f("a -a wait wait a", "a")
	f("a wait b -a a wait", "b", "a")
}
