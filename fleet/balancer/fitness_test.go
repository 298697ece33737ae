package balancer

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestNothingMovesWhileANodeMightNotServeIt(t *testing.T) {
	newTargetSummary := func(digest owner.SetDigest, age time.Duration) func() []status.TargetSummary {
		return func() []status.TargetSummary {
			return []status.TargetSummary{{Component: "scrape", Digest: digest, Changed: time.Now().Add(-age)}}
		}
	}
	f := func(want string, edit func(*Config)) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(5, 300, On)
			for _, a := range w.advisers {
				a.cfg.TargetSummary = newTargetSummary(1, time.Second)
			}
			edit(&w.advisers["node-3"].cfg)
			w.runDuring(t, func() {
				time.Sleep(5*planInterval + time.Second)
				s, loans := w.advisers["node-0"].State(), len(w.view.Load().Loans())
				if s == nil || (loans == 0) != (want != "") || (want != "" && s.Paused != want) {
					t.Errorf("%d loans, state %+v; want it paused by %q", loans, s, want)
				}
			})
		})
	}
	const differs = "node-0 and node-3 have different targets in scrape"
	f("node-3 cannot do its work: it flaps", func(c *Config) { c.Fault = func() string { return "it flaps" } })
	f(differs, func(c *Config) { c.TargetSummary = newTargetSummary(2, time.Minute) })
	f(differs, func(c *Config) { c.TargetSummary = func() []status.TargetSummary { return nil } })
	f("", func(c *Config) { c.TargetSummary = newTargetSummary(2, 2*time.Second) }) // discovery changes all the time
}

func TestANodeThatIsShortOfCPUTimeOnlyGivesTargetsAway(t *testing.T) {
	f := func(isStarved func(node, busiest string) bool, wantsMoves bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var busiest string
			adviceOnly := newTestCluster(5, 300, Advise)
			adviceOnly.runDuring(t, func() {
				time.Sleep(5*planInterval + time.Second)
				loads := adviceOnly.advisers["node-0"].State().Loads
				busiest = slices.MaxFunc(loads, func(a, b balance.Share) int { return cmp.Compare(a.Load, b.Load) }).Node
			})

			w := newTestCluster(5, 300, On)
			for node, a := range w.advisers {
				a.cfg.IsStarved = func() bool { return isStarved(node, busiest) }
			}
			w.runDuring(t, func() {
				time.Sleep(5*planInterval + time.Second)
				if loans := len(w.view.Load().Loans()); (loans > 0) != wantsMoves {
					t.Errorf("%d loans, state %+v", loans, w.advisers["node-0"].State())
				}
			})
		})
	}

	f(func(node, busiest string) bool { return node == busiest }, true)
	f(func(node, busiest string) bool { return node != busiest }, false)
	f(func(string, string) bool { return true }, false)
}
