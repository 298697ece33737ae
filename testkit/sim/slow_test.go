package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/deliver/order"
)

// newSlowRun returns a cluster whose receiver is slow, limits the rate of requests, and asks each
// host for a different wait. Some of the waits are longer than the timeout of the order.
func newSlowRun(seed uint64) *deliveryRun {
	random := rand.New(rand.NewPCG(seed, 53))
	waits := map[string]time.Duration{}
	for i := range deliveryHosts {
		waits[nodeName(i)] = []time.Duration{0, time.Second, 25 * time.Second, order.DefaultTimeout * 5 / 4}[random.IntN(4)]
	}

	return newDeliveryRun(seed, func(c *DeliveryConfig) {
		c.Latency = []time.Duration{0, 500 * time.Millisecond, time.Second, 2 * time.Second}[random.IntN(4)]
		c.RateLimit = []float64{0, 0, 20}[random.IntN(3)]
		c.RetryAfter = func(host string) time.Duration { return waits[host] }
	})
}

// finishDelivery makes the receiver fast, and returns the first delay or loss after the queues have drained.
func (r *deliveryRun) finishDelivery(begin time.Time) string {
	r.Delivery.cfg.Latency = 0
	r.limiter = nil
	r.Run(order.DefaultTimeout * 5 / 4)
	r.catchUp(r.now.Sub(begin))
	return r.checkLaws()
}

func TestChangesWithASlowReceiverLoseNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 1}, func(seed uint64) string {
		r := newSlowRun(seed)
		begin := r.now

		for range 10 {
			switch kind := r.random.IntN(6); {
			case kind > 1:
				r.changeCluster()
			case r.outage != NoOutage:
				r.SetOutage(NoOutage)
			case kind == 0:
				r.SetOutage(Throttling)
			default:
				r.beginOutage()
			}
			r.runUpTo(r.random, 15*time.Second)
		}

		r.SetOutage(NoOutage)
		r.Run(time.Minute)
		return r.finishDelivery(begin)
	})
}

// The receiver is back before the nodes, which return one after the other.
func TestAllNodesRestartWithTheirBacklogs(t *testing.T) {
	playSeeds(t, budget{seeds: 6, divisor: 8}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		begin := r.now
		r.beginOutage()
		r.Run(40 * time.Second)

		nodes := r.Alive()
		for _, n := range nodes {
			n.Kill()
		}
		r.SetOutage(NoOutage)

		for _, n := range nodes {
			r.Run(5 * time.Second)
			r.runUpTo(r.random, 25*time.Second)
			r.Start(n.Host)
		}
		return r.finishDelivery(begin)
	})
}

func TestNodeWhoseClockStepsLeavesItsTargetsUntilItIsCorrected(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 1}, func(seed uint64) string {
		random := rand.New(rand.NewPCG(seed, 54))
		size := 2 + random.IntN(3)
		step := []time.Duration{-120, -30, -2, 2, 30, 120}[random.IntN(6)] * time.Second

		w := New(healthyConfig(seed))
		w.StartSettled(size)
		w.runUpTo(random, 20*time.Second)
		wrong := w.Alive()[random.IntN(size)]

		wrong.StepClock(step)
		w.Run(10 * time.Second)
		for range 40 {
			w.Run(time.Second)
			if problem := checkWrongClock(w, wrong); problem != "" {
				return fmt.Sprintf("%d nodes, after a step of %s: %s", size, step, problem)
			}
		}

		wrong.StepClock(-step)
		w.Run(20 * time.Second)
		if serving := len(w.listServing()); serving != size || wrong.roster.Contact(wrong.clock()).IsFlapping {
			return fmt.Sprintf("after the correction of %s, %d of %d nodes serve, or the node flaps", step, serving, size)
		}
		return ""
	})
}

// checkWrongClock describes a node that misjudges whose clock is wrong, or returns "".
func checkWrongClock(w *World, wrong *Node) string {
	for _, n := range w.Alive() {
		_, isOwner := n.view.Owner(w.keys[0], n.clock())
		blamesItself := n.roster.Skew(n.clock()).Abs() > time.Second
		serves := n.roster.Stage() == roster.Serving

		if blamesItself != (n == wrong) || serves == (n == wrong) || (n != wrong && !isOwner) {
			return fmt.Sprintf("%s is %s with a skew of %s; the clock of %s is wrong", n.Name, n.roster.Stage(), n.roster.Skew(n.clock()), wrong.Name)
		}
	}
	return ""
}
