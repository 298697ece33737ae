package sim

import (
	"math/rand/v2"
	"testing"
	"time"
)

// Each side of a partition serves all targets. After healing, the sides converge within 30 s.
func TestPartsOfAPartitionServeEverythingAndFindOneViewAgain(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		w := New(healthyConfig(seed))
		w.startCluster(5)
		left := func(s string) bool { return s == "node-0" || s == "node-1" }
		w.Cut(func(a, b string) bool { return left(a) != left(b) })
		w.Run(90 * time.Second)
		for _, side := range []bool{true, false} {
			got := w.TallyOf(w.Now()-80*time.Second, w.Now()-5*time.Second, func(n *Node) bool { return left(n.Host) == side })
			if got.Missed+got.Doubled > 0 {
				return "one side: " + got.String()
			}
		}
		return w.checkHealing()
	})
}

// checkHealing ends the partition. It returns an error text unless all nodes agree within 30 s, no
// slot is missed meanwhile, and later slots are served exactly once.
func (w *World) checkHealing() string {
	reconnected := w.Now()
	w.Cut(nil)
	w.Run(30 * time.Second)
	if failure := w.checkAgreement(); failure != "" {
		return "30 s after healing: " + failure
	}
	healed := w.Now()
	w.Run(20 * time.Second)
	if got := w.Tally(reconnected, w.Now()-5*time.Second); got.Missed > 0 {
		return "while healing: " + got.String()
	}
	return w.checkExactlyOnce(healed)
}

// Any link may fail in one or both directions. From shortly after the cut, every slot is served at
// least once, and the cluster recovers after healing.
func TestAPartitionOfAnyShapeMissesNothingAndHeals(t *testing.T) {
	forEachSeed(t, 60, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 6))
		w := New(healthyConfig(seed))
		w.startCluster(3 + rnd.IntN(4))
		for range 1 + rnd.IntN(3) { // one shape after another
			part := rnd.Float64()
			blocked := map[[2]string]bool{}
			for _, a := range w.Alive() {
				for _, b := range w.Alive() {
					blocked[[2]string{a.Host, b.Host}] = a != b && rnd.Float64() < part
				}
			}
			w.Cut(func(a, b string) bool { return blocked[[2]string{a, b}] })
			cut := w.Now()
			w.Run(time.Duration(20+rnd.IntN(70)) * time.Second)
			if got := w.Tally(cut+10*time.Second, w.Now()-5*time.Second); got.Missed > 0 {
				return "while cut: " + got.String()
			}
		}
		return w.checkHealing()
	})
}
