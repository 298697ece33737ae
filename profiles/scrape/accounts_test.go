package scrape

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestBalanceCountsTheForwardedProfiles(t *testing.T) {
	flow := live.NewFlow()
	runClusterWith(t, 4, func(cfg *Config) { cfg.Flow = flow }, func(tc *testCluster) {
		tc.leave("a")
		advanceTime(time.Minute)
		synctest.Wait()
		tc.mu.Lock()
		defer tc.mu.Unlock()
		want := accounting.Counts{Out: int64(len(tc.received))}
		if got := flow.Ledger().CountAdded(accounting.Profiles); got != want || got.Out == 0 {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
