package process

import (
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

func TestWaitingBatchFollowsAReloadOrAStop(t *testing.T) {
	f := func(name string, change func(*Pipeline, Config, *atomic.Bool), want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var isShuttingDown atomic.Bool
			r := &recorder{}
			cfg := Config{Stages: []Stage{Limit{Rate: 0.1, Burst: 1}}, Next: r, IsShuttingDown: isShuttingDown.Load}
			p, err := New(cfg)
			if err != nil {
				t.Fatal(err)
			}

			var lines []string
			for i := range 300 {
				lines = append(lines, strconv.Itoa(i))
			}
			start := time.Now()
			time.AfterFunc(5*time.Second, func() { change(p, cfg, &isShuttingDown) })
			err = p.Append(t.Context(), newEntries(streamOf("a", "b"), lines...))

			isComplete := slices.EqualFunc(r.got, lines, func(e logs.Entry, line string) bool { return string(e.Line) == line })
			if took := time.Since(start).Round(time.Second); err != nil || took != want || !isComplete {
				t.Errorf("%s: %d lines after %s, %v; want all after %s", name, len(r.got), took, err, want)
			}
		})
	}
	update := func(stages ...Stage) func(*Pipeline, Config, *atomic.Bool) {
		return func(p *Pipeline, cfg Config, _ *atomic.Bool) {
			cfg.Stages = stages
			if err := p.Update(cfg); err != nil {
				t.Error(err)
			}
		}
	}

	f("raised", update(Limit{Rate: 100, Burst: 1}), 8*time.Second)
	f("removed", update(), 5*time.Second)
	f("unchanged", update(Limit{Rate: 0.1, Burst: 1}), 2990*time.Second)
	f("stop", func(_ *Pipeline, _ Config, isShuttingDown *atomic.Bool) { isShuttingDown.Store(true) }, 5*time.Second)
}
