package report

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestScrapesOfAPeerThatWasCutOffAreNotSkipped(t *testing.T) {
	f := func(name string, returns func(*fleet.Peer), ownSkips int64, wantProblem bool) {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a", "b")
			a := w.Nodes["a"]
			a.cfg.Targets.TargetSummary = func() []status.TargetSummary {
				return []status.TargetSummary{{SlotsMissed: a.Describe().Load.SlotsMissed}}
			}
			a.applyConfig()
			defer w.Run()()

			step := func(change func(*fleet.Peer), missed int64) {
				a.Mu.Lock()
				change(&a.Peers[1])
				a.Status.Load.SlotsMissed += missed
				a.Mu.Unlock()
				time.Sleep(16 * time.Second)
			}
			hasProblem := func() bool {
				return slices.ContainsFunc(a.Node().Details, func(p fleet.NodeProblem) bool { return p.Severity == fleet.SeverityLost })
			}

			time.Sleep(time.Second)
			step(func(p *fleet.Peer) { p.Down = true }, 20)
			if !hasProblem() {
				t.Errorf("%s: no scrapes are skipped while the peer is dead", name)
			}

			step(func(p *fleet.Peer) {
				p.Down = false
				returns(p)
			}, ownSkips)
			if hasProblem() != wantProblem {
				t.Errorf("%s: the problems are %v", name, a.Node().Problems)
			}
		})
	}
	f("split", func(*fleet.Peer) {}, 0, false)
	f("split and overload", func(*fleet.Peer) {}, 5, true)
	f("pause", func(p *fleet.Peer) { p.From = time.Now() }, 0, true)
	f("restart", func(p *fleet.Peer) { p.Instance = "b2" }, 0, true)
}
