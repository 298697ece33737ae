package otel

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/vfs"
)

func TestAJournalRepeatsWhatASamplerMayHaveLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// run sends a span every ten seconds. It returns what the sampler got, and the disk
		// as a crash before the end would have left it.
		run := func(disk *vfs.Mem, names ...string) (got []string, crashed *vfs.Mem) {
			sampler := NewDoor("sampler")
			sampler.Open(Input{Traces: func(_ context.Context, d ptrace.Traces) error {
				got = append(got, nameOf(d))
				return nil
			}})
			j := NewJournal("journal", slog.New(slog.DiscardHandler), sampler)
			j.cfg.FS = disk
			j.Hold(25 * time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error)
			go func() { done <- j.Run(ctx, sampler.Close) }()
			for _, name := range names {
				if err := j.Door().Traces(ctx, span(name)); err != nil {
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
			t.Errorf("after an end in order the sampler gets %q again", got)
		}
		_, crashed = run(crashed, "e")
		if got, _ := run(crashed); !slices.Equal(got, []string{"c", "d", "e"}) {
			t.Errorf("after two crashes the sampler gets %q", got)
		}
	})
}
