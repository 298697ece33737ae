package balancer

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// For a day a node leaves or comes back every ten minutes. However much has moved before,
// the load is even again by the next change, also where targets are scraped once a minute.
func TestLoadIsEvenAgainWithinTenMinutesOfEachChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, rnd := newTestCluster(6, 300, On), rand.New(rand.NewPCG(3, 4))
		for i := range w.targets {
			w.targets[i].SamplesPerSecond /= 4
		}
		w.runDuring(t, func() {
			node := 0
			for change := range 144 {
				synctest.Sleep(10 * time.Minute)
				if worst := w.maxLoadRatio(); worst > 1.05 {
					t.Errorf("ten minutes after change %d the busiest node has %.2f times the mean", change, worst)
				}
				members := slices.Clone(w.view.Load().Members())
				if change%2 == 0 {
					node = rnd.IntN(len(members))
					members[node].Until = time.Now()
					held, _ := splitTokens(w.advisers[members[node].Name].listHeldTokens(w.view.Load()))
					w.lend(members[node].Name, time.Now(), nil, held)
				} else {
					members[node].From, members[node].Until = time.Now(), time.Time{}
				}
				w.view.Set(w.view.Load().With(members...))
			}
		})
	})
}

// Successful plans never trigger the backoff, however many there are.
func TestGrowingTargetsAreRebalancedRepeatedly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 1000, On)
		w.runDuring(t, func() {
			for i := range 4 * maxIneffectivePlans {
				synctest.Sleep(10 * time.Minute)
				if worst := w.maxLoadRatio(); worst > 1.05 {
					t.Errorf("after %d targets have grown the busiest node has %.2f times the mean", i, worst)
				}
				w.mu.Lock()
				for c := &w.targets[500+i]; w.maxLoadRatio() < 1.06; c.SamplesPerSecond = float64(c.Series) / 15 {
					c.Series += 10_000
				}
				w.mu.Unlock()
			}
		})
	})
}

// The limit also holds if the load stays uneven because of an OversizedTarget or the mode.
func TestIdleTrafficIsUnderAKilobytePerMinuteAndNode(t *testing.T) {
	f := func(mode Mode, oversizedTarget int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(5, 1000, mode)
			w.targets[0].Series *= oversizedTarget
			w.targets[0].SamplesPerSecond *= float64(oversizedTarget)
			w.runDuring(t, func() {
				time.Sleep(3 * time.Hour)
				w.bytes.Store(0)
				time.Sleep(2 * time.Hour)
			})
			each := w.bytes.Load() / 120 / 4
			t.Logf("%s, largest target × %d: %d bytes", mode, oversizedTarget, each)
			if each == 0 || each > 500 {
				t.Error("want 1 to 500, which leaves 500 for the overhead of HTTP")
			}
		})
	}
	f(On, 1)
	f(On, 20)
	f(Advise, 5)
}

func TestNodesThatAreSwitchedOffEndTheirLoans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, On)
		ring := w.maxLoadRatio()
		w.run(t, 10*time.Minute)
		even := w.maxLoadRatio()
		for name := range w.advisers {
			w.advisers[name] = w.newAdviser(name, Off)
		}
		w.run(t, 2*time.Minute)
		if w.maxLoadRatio() != ring || even == ring {
			t.Errorf("the highest load ratio is %.2f before balancing, %.2f with it, and %.2f after it is switched off", ring, even, w.maxLoadRatio())
		}
	})
}

func TestEachNodeReportsCauseOfMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(5, 300, On)
		w.run(t, planInterval+time.Second)
		want, date := w.advisers["node-0"].State().Busiest, w.view.Load().Loans()[0].From
		for name, a := range w.advisers {
			if busy := a.Busy(date); len(busy) == 0 || busy[0] != want || a.Busy(date.Add(planInterval)) != nil {
				t.Errorf("%s reports %q; want %s first", name, busy, want)
			}
		}
	})
}

func TestPlansWaitForMostSeriesToBeScraped(t *testing.T) {
	f := func(want time.Duration, seriesByInterval map[time.Duration]int) {
		t.Helper()
		var costs []status.Cost
		for interval, n := range seriesByInterval {
			costs = append(costs, status.Cost{Shared: true, Series: n, SamplesPerSecond: float64(n) / interval.Seconds()})
		}
		if got := computeSettleTime(costs, minSettleTime); got != want {
			t.Errorf("%v: %s; want %s", seriesByInterval, got, want)
		}
	}
	f(minSettleTime, nil)
	f(minSettleTime, map[time.Duration]int{5 * time.Second: 1000})
	f(65*time.Second, map[time.Duration]int{time.Minute: 1000, time.Hour: 9})
	f(305*time.Second, map[time.Duration]int{time.Minute: 1000, 5 * time.Minute: 200})
}

// minSettleTime is the least time between a change and the next plan.
const minSettleTime = 30 * time.Second
