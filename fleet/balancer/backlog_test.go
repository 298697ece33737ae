package balancer

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestNothingMovesWhileANodeHasABacklog(t *testing.T) {
	for _, node := range []string{"node-0", "node-3"} { // the adviser, and a peer
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(5, 300, On)
			var behind atomic.Int64
			behind.Store(int64(90 * time.Second))
			w.advisers[node].cfg.Behind = func() time.Duration { return time.Duration(behind.Load()) }
			w.runDuring(t, func() {
				time.Sleep(10*planInterval + time.Second)
				s, want := w.advisers["node-0"].State(), node+" has a backlog of 1m30s for a receiver"
				if s == nil || s.Paused != want || s.Acts || s.Targets == 0 {
					t.Errorf("the state is %+v; want useful moves that are paused because %s", s, want)
				}
				if n := len(w.view.Load().Loans()); n > 0 {
					t.Errorf("%d loans were made while %s had a backlog", n, node)
				}

				behind.Store(int64(backlogAfter - time.Millisecond)) // as in normal operation
				time.Sleep(planInterval)
				if s := w.advisers["node-0"].State(); s == nil || s.Paused != "" || !s.Acts || len(w.view.Load().Loans()) == 0 {
					t.Errorf("nothing moves after the backlog of %s is delivered: %+v", node, s)
				}
			})
		})
	}
}

func TestBalancingResumesWhileAnEndpointStaysDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, On)
		died := time.Now().Add(-time.Minute)
		for _, a := range w.advisers {
			a.cfg.Behind = func() time.Duration {
				endpoints := []status.Endpoint{{Sent: 1}, {Behind: time.Since(died), FailingSince: died}}
				return autoscale.MeasureMoveBacklog(endpoints, time.Now())
			}
		}

		w.runDuring(t, func() {
			time.Sleep(13 * time.Minute)
			if n := len(w.view.Load().Loans()); n > 0 {
				t.Errorf("%d loans were made early in the outage", n)
			}

			time.Sleep(time.Minute + 2*planInterval)
			if len(w.view.Load().Loans()) == 0 {
				t.Errorf("nothing moves: %+v", w.advisers["node-0"].State())
			}
		})
	})
}
