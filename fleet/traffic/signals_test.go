package traffic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Node d is frozen.
func TestSignalsAreSummedOverNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tc := newTestCluster(t, "a", "b", "c", "d")
		ledger := accounting.NewLedger()
		ledger.SetRole(accounting.RoleSource)
		for _, n := range tc.Nodes {
			n.cfg.Balances = func(q accounting.Query) []accounting.Balance {
				return []accounting.Balance{ledger.Report("loki.source.file.a", q, time.Now())}
			}
		}
		tc.Nodes["d"].Stopped.Store(true)

		asked := tc.Nodes["a"]
		for range 2 * time.Hour / accounting.RecordEvery {
			time.Sleep(accounting.RecordEvery)
			ledger.AddForwarded(accounting.Lines, 50, nil)
			ledger.Record(time.Now())
		}
		time.Sleep(2 * time.Second)

		got := asked.Signals(t.Context())
		if got.Nodes != 3 || len(got.Silent) != 1 || len(got.WithoutHistory) > 0 {
			t.Fatalf("%d nodes, silent %v, without history %v", got.Nodes, got.Silent, got.WithoutHistory)
		}

		lines := got.Signals[0]
		if lines.Rates.In != 30 || lines.Counts.In != 3*10*7200 {
			t.Errorf("rates %+v, counts %+v", lines.Rates, lines.Counts)
		}
		if span := lines.History[len(lines.History)-1].At.Sub(lines.History[0].At); span != time.Hour {
			t.Errorf("the history covers %s", span)
		}
		for _, p := range lines.History {
			if p.In != 30 {
				t.Errorf("%g lines/s at %s; want 30", p.In, p.At)
			}
		}
	})
}

func TestAbandonedItemsCountAsQueued(t *testing.T) {
	n := newTestCluster(t, "a").Nodes["a"]
	n.cfg.Abandoned = func() []status.AbandonedQueue { return []status.AbandonedQueue{{Unit: "lines", Items: 7}} }

	if got := n.Signals(t.Context()).Signals; len(got) != 1 || got[0].Queued != 7 {
		t.Errorf("got %+v", got)
	}
}
