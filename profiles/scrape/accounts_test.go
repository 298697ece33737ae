package scrape

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestBalanceCountsTheForwardedProfiles(t *testing.T) {
	flow := live.NewFlow()
	perform(t, 4, func(cfg *Config) { cfg.Flow = flow }, func(b *band) {
		b.leave("a")
		pass(time.Minute)
		synctest.Wait()
		b.mu.Lock()
		defer b.mu.Unlock()
		want := accounting.Counts{Out: int64(len(b.pushes))}
		if got := flow.Ledger().CountAdded(accounting.Profiles); got != want || got.Out == 0 {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
