package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/deliver/order"
)

// A deliveryRun is a cluster that delivers samples, and the source of its random history.
type deliveryRun struct {
	*World
	*Delivery
	random  *rand.Rand
	crashed []string // hosts whose process was killed and has not been restarted
}

const deliveryHosts = 6

// newDeliveryRun returns a settled cluster of three or four nodes, or nine with deputies. edit may be nil.
// With SIM_SEED and -v it prints a trace.
func newDeliveryRun(seed uint64, edit func(*DeliveryConfig)) *deliveryRun {
	r := &deliveryRun{random: rand.New(rand.NewPCG(seed, 27))}
	c := healthyConfig(seed)
	c.Keys, c.Interval = 24, []time.Duration{2 * time.Second, 5 * time.Second, 15 * time.Second}[seed%3]
	cfg := DeliveryConfig{Policy: order.ForSamples(time.Hour), Speedup: 8 + r.random.IntN(16)}
	if edit != nil {
		edit(&cfg)
	}
	r.World = New(c)
	if options.single && testing.Verbose() {
		r.trace = func(text string) { fmt.Println(r.formatTime(r.now), text) }
	}
	r.Delivery = r.Deliver(cfg)
	if cfg.Deputies {
		r.StartSettled(9)
	} else {
		r.StartSettled(3 + r.random.IntN(2))
	}
	r.Run(10 * time.Second)
	r.runUpTo(r.random, 80*time.Second) // the barriers of the start may or may not have ended
	return r
}

// checkLaws describes the first sample that is late or lost, or returns "".
func (r *deliveryRun) checkLaws() string { return cmp.Or(r.FindDelay(), r.FindLoss()) }

func (r *deliveryRun) beginOutage() {
	outage := Refusing + Outage(r.random.IntN(3))
	if outage == Unavailable && r.World.cfg.Seed%2 == 0 {
		outage = Broken
	}
	r.SetOutage(outage)
}

// pickServing returns a random node that serves, or nil if fewer than two would remain without it.
func (r *deliveryRun) pickServing() *Node {
	serving := r.listServing()
	if len(serving) < 3 {
		return nil
	}
	return serving[r.random.IntN(len(serving))]
}

// changeCluster makes one planned change: a join, a leave, a restart, or loans.
func (r *deliveryRun) changeCluster() {
	kind, n := r.random.IntN(5), r.pickServing()
	switch host := nodeName(r.random.IntN(deliveryHosts)); {
	case kind == 0 && len(r.listServing()) > 0:
		r.changeLoans(r.random)
	case kind == 1 || n == nil:
		if !r.HasProcess(host) && !slices.Contains(r.crashed, host) {
			r.Start(host)
		}
	case kind == 2:
		n.Leave()
	default:
		n.Leave()
		r.restartAfterExit(n, kind == 3)
	}
}

// restartAfterExit starts a process on the host of n as soon as n has ended.
func (r *deliveryRun) restartAfterExit(n *Node, emptyDisk bool) {
	r.after(time.Second, func() {
		switch {
		case r.Node(n.Host) != n:
		case r.HasProcess(n.Host):
			r.restartAfterExit(n, emptyDisk)
		default:
			if emptyDisk {
				r.EraseDisk(n.Host)
			}
			r.Start(n.Host)
		}
	})
}

// crashOrRestart kills a node, or restarts the killed ones with their disks.
func (r *deliveryRun) crashOrRestart() {
	if n := r.pickServing(); n != nil && len(r.crashed) == 0 {
		n.Kill()
		r.crashed = append(r.crashed, n.Host)
	} else {
		r.restartCrashed()
	}
}

func (r *deliveryRun) restartCrashed() {
	for _, host := range r.crashed {
		r.Start(host)
	}
	r.crashed = nil
}

// catchUp lets the queues drain after changes of the given duration. Each barrier costs a round
// of messages, so that a backlog with a barrier in every second drains only twice as fast as it grew.
func (r *deliveryRun) catchUp(changes time.Duration) { r.Run(max(time.Minute, changes)) }

// playOutage plays an outage with planned changes and crashes, and the time to catch up.
func (r *deliveryRun) playOutage() {
	r.beginOutage()
	for range 1 + r.random.IntN(10) {
		r.runUpTo(r.random, 15*time.Second)
		if r.random.IntN(4) == 0 {
			r.crashOrRestart()
		} else {
			r.changeCluster()
		}
	}
	if len(r.crashed) > 0 {
		r.runUpTo(r.random, 15*time.Second)
		r.restartCrashed()
		r.Run(2 * time.Second) // the peers learn of the restarted node's backlog
	}
	r.runUpTo(r.random, 20*time.Second)
	r.SetOutage(NoOutage)
	r.Run(time.Minute)
}

func TestChangesDuringAnOutageLoseNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 30, divisor: 2}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		r.playOutage()
		return r.checkLaws()
	}, 99, 239, 240, 824)
}

func TestDeputiesKeepTheOrderThroughChangesDuringAnOutage(t *testing.T) {
	playSeeds(t, budget{seeds: 8, divisor: 16}, func(seed uint64) string {
		r := newDeliveryRun(seed, func(c *DeliveryConfig) { c.Deputies = true })
		r.playOutage()
		r.Run(time.Minute) // each barrier takes longer
		return r.checkLaws()
	})
}

// A node that stands aside keeps its backlog, which must stay in order with the backlogs of its
// peers.
func TestSteppingAsideDuringAnOutageLosesNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 2}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		r.beginOutage()
		for range 2 + r.random.IntN(6) {
			r.runUpTo(r.random, 15*time.Second)
			switch alive := r.Alive(); r.random.IntN(3) {
			case 0:
				r.changeCluster()
			default:
				n := alive[r.random.IntN(len(alive))]
				if n.roster.StepAside(n.clock(), roster.StaleDiscovery) != nil {
					n.roster.Return(n.clock())
				}
				n.performActions()
			}
		}
		r.runUpTo(r.random, 20*time.Second)
		r.SetOutage(NoOutage)
		r.Run(time.Minute)
		return r.checkLaws()
	}, 285)
}

// Held samples are in memory only, so a kill would lose them. Slow scrapes and short intervals
// still cause some long holds.
func TestMostHoldsAreShortDuringAnOutage(t *testing.T) {
	t.Parallel()
	var holds []time.Duration
	for seed := range uint64(30) {
		r := newDeliveryRun(seed+1, nil)
		r.beginOutage()
		r.Run(15 * time.Second)
		r.Start(nodeName(deliveryHosts))
		begin := r.now
		r.Run(40 * time.Second)
		for _, s := range r.samples {
			if s.held && s.scraped.After(begin) {
				holds = append(holds, s.released.Sub(s.ended))
			}
		}
	}
	slices.Sort(holds)
	if len(holds) < 10 || holds[len(holds)/2] > commitTime {
		t.Errorf("samples were held for %v; want half of them for %s at most", holds, commitTime)
	}
}

// The same histories lose samples without barriers, so the model can observe a wrong order.
func TestSamplesAreLostWithoutBarriers(t *testing.T) {
	t.Parallel()
	const seeds = 8
	lossy := 0
	for seed := range uint64(seeds) {
		r := newDeliveryRun(seed+1, func(c *DeliveryConfig) { c.NoBarriers = true })
		r.playOutage()
		if len(r.rejected) > 0 {
			lossy++
		}
	}
	if lossy < seeds/2 {
		t.Errorf("the receiver has rejected samples in %d of %d histories, want at least half", lossy, seeds)
	}
}

// Outages of any length begin and end during changes, and during the recovery from the previous one.
func TestPlannedChangesAroundOutagesLoseNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 2}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		begin := r.now
		for range 20 {
			switch {
			case r.random.IntN(3) > 0:
				r.changeCluster()
			case r.outage == NoOutage:
				r.beginOutage()
			default:
				r.SetOutage(NoOutage)
			}
			r.runUpTo(r.random, 12*time.Second)
		}
		r.SetOutage(NoOutage)
		r.catchUp(r.now.Sub(begin))
		return r.checkLaws()
	}, 3, 79, 129, 210, 405, 492, 699)
}

func TestNoQueueWaitsWithAHealthyReceiver(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 8}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		for range 12 {
			r.changeCluster()
			r.runUpTo(r.random, 12*time.Second)
		}
		r.Run(20 * time.Second)
		if wait := r.FindLongestWait(); wait > 0 {
			return fmt.Sprintf("a node has waited for %s", wait)
		}
		return r.checkLaws()
	})
}

// playFaultyNode ends an outage in which a node with a backlog has developed a lasting fault. It
// returns the time that the other nodes need to catch up, and the first delay or loss that the fault does
// not explain.
func playFaultyNode(seed uint64, fault string) (catchUp time.Duration, loss string) {
	r := newDeliveryRun(seed, nil)
	faulty := r.pickServing()
	r.beginOutage()
	r.Run(15 * time.Second)
	r.Start(nodeName(deliveryHosts))
	r.runUpTo(r.random, 20*time.Second)
	switch fault {
	case "frozen":
		faulty.Pause(time.Hour)
	case "killed":
		faulty.Kill()
	case "vanished":
		faulty.Vanish()
	case "blocked":
		r.SetBlocked(faulty.Host, true)
	case "failing":
		r.SetFailing(faulty.Host, true)
	}
	r.runUpTo(r.random, 20*time.Second)
	r.SetOutage(NoOutage)
	end := r.now
	r.Run(order.DefaultTimeout + time.Minute)
	for _, s := range r.samples {
		if s.node != faulty && s.scraped.Before(end) {
			catchUp = max(catchUp, s.arrived.Sub(end))
		}
	}

	loss = r.findMissing(func(s *sample) bool { return r.stored[s.sampleID] || (s.node == faulty && !faulty.isRunning()) })
	return catchUp, cmp.Or(r.FindDelay(), loss)
}

// The delay is measured against the same history without the fault.
func TestOneFaultyNodeDelaysTheOthersByTheTimeoutAtMost(t *testing.T) {
	playSeeds(t, budget{seeds: 4, divisor: 16}, func(seed uint64) string {
		normal, _ := playFaultyNode(seed, "none")
		for _, fault := range []string{"frozen", "killed", "vanished", "blocked", "failing"} {
			if catchUp, loss := playFaultyNode(seed, fault); loss != "" || catchUp > normal+order.DefaultTimeout+10*time.Second {
				return fmt.Sprintf("with a %s node the others catch up in %s instead of %s; %s", fault, catchUp, normal, loss)
			}
		}
		return ""
	})
}

// The receiver stays healthy for the other nodes, and targets move meanwhile.
func TestABlockedNodeRelaysAndLosesNoSample(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		r := newDeliveryRun(seed, nil)
		faulty := r.pickServing()
		r.SetBlocked(faulty.Host, true)
		for range 8 {
			r.changeLoans(r.random)
			r.runUpTo(r.random, 15*time.Second)
		}
		r.Run(45 * time.Second)
		loss := r.FindLoss()
		r.SetBlocked(faulty.Host, false)
		r.Run(20 * time.Second)
		handedOver := r.HandedOver
		r.Run(20 * time.Second)
		for _, s := range r.samples {
			if delay := s.arrived.Sub(s.scraped); s.node != faulty && delay > 30*time.Second {
				return fmt.Sprintf("%s has arrived after %s", r.describeSample(s), delay)
			}
		}
		if r.HandedOver != handedOver {
			return "the node still relays although it reaches the receiver"
		}
		return cmp.Or(loss, r.checkLaws())
	}, 84, 202)
}

// These faults may break the order, but every queue drains once they have ended.
func TestAllQueuesDrainAfterAnyFaults(t *testing.T) {
	playSeeds(t, budget{seeds: 10, divisor: 4}, func(seed uint64) string {
		r := newDeliveryRun(seed, func(c *DeliveryConfig) { c.Drop = 0.2 })
		for range 20 {
			switch kind, n := r.random.IntN(7), r.pickServing(); {
			case kind == 0 || kind == 1:
				r.SetOutage(Outage(r.random.IntN(5)))
			case kind == 2:
				r.crashOrRestart()
			case kind == 3 && n != nil:
				n.Pause(time.Duration(r.random.IntN(40)) * time.Second)
			case kind == 4 && n != nil:
				r.SetBlocked(n.Host, !r.blocked[n.Host])
			case kind == 5 && n != nil:
				r.Cut(func(a, b string) bool { return (a == n.Host) != (b == n.Host) })
			case n != nil:
				r.Cut(nil)
				n.Leave()
			}
			r.runUpTo(r.random, 10*time.Second)
		}
		r.Cut(nil)
		clear(r.blocked)
		r.SetOutage(NoOutage)
		r.Run(20 * time.Second)
		for i := range deliveryHosts {
			if r.Node(nodeName(i)) != nil && !r.HasProcess(nodeName(i)) {
				r.Start(nodeName(i)) // its disk may hold a backlog
			}
		}
		r.Run(order.DefaultTimeout + 2*time.Minute)

		// The delays of overlapping faults add up. A node that has missed the last message of a peer also
		// waits for it as for a dead one, although the backlog is gone.
		return cmp.Or(r.findDelayAbove(order.DefaultTimeout+maxDelay), r.FindUnsent())
	})
}

func TestAHistoryOfDeliveryRepeats(t *testing.T) {
	t.Parallel()
	play := func() (arrivals []time.Time) {
		r := newDeliveryRun(210, nil)
		r.playOutage()
		for _, s := range r.samples {
			arrivals = append(arrivals, s.arrived)
		}
		return arrivals
	}
	if !slices.Equal(play(), play()) {
		t.Error("two runs of one seed differ")
	}
}
