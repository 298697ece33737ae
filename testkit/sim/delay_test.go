package sim

import (
	"cmp"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/deliver/order"
)

// A node is lost for good during an outage of some seconds to over the timeout. In every other history,
// single requests fail throughout.
func TestADeadNodeDelaysTheOthersNoLongerThanItsBacklogWasOld(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 4}, func(seed uint64) string {
		r := newDeliveryRun(seed, func(c *DeliveryConfig) { c.Flaky = 0.05 * float64(seed%2) })
		dead := r.pickServing()

		r.beginOutage()
		r.Run(3 * time.Second)
		r.runUpTo(r.random, []time.Duration{5 * time.Second, 40 * time.Second, 3 * time.Minute}[r.random.IntN(3)])

		freeze := func() { dead.Pause(time.Hour) }
		disconnect := func() {
			r.Cut(func(a, b string) bool { return (a == dead.Host) != (b == dead.Host) })
			r.SetBlocked(dead.Host, true)
		}
		faults := []func(){dead.Kill, dead.Vanish, freeze, disconnect}
		faults[r.random.IntN(len(faults))]()
		r.runUpTo(r.random, 10*time.Second)

		r.SetOutage(NoOutage)
		r.Run(order.DefaultTimeout + 2*time.Minute)

		// The wait counts only while probes succeed. They are 4 s apart, and two may fail in a row.
		limit := maxDelay
		if r.Delivery.cfg.Flaky > 0 {
			limit += 8 * time.Second
		}

		loss := r.findMissing(func(s *sample) bool { return r.stored[s.sampleID] || s.node == dead })
		return cmp.Or(r.findDelayAbove(limit), loss)
	})
}

func TestPlannedChangesWithAFlakyReceiverDelayAndLoseNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		r := newDeliveryRun(seed, func(c *DeliveryConfig) { c.Flaky = 0.05 })
		for step := range 12 {
			if step == 6 {
				r.beginOutage()
			}
			r.changeCluster()
			r.runUpTo(r.random, 12*time.Second)
		}

		r.SetOutage(NoOutage)
		r.Run(time.Minute)
		return r.checkLaws()
	})
}

func TestCrashesWithAFlakyReceiverLoseNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		r := newDeliveryRun(seed, func(c *DeliveryConfig) { c.Flaky = 0.05 })
		for range 6 {
			r.changeCluster()
			r.runUpTo(r.random, 12*time.Second)
		}

		r.playOutage()
		return r.FindLoss()
	})
}
