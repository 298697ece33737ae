package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

const (
	tickEvery      = 250 * time.Millisecond
	pulseEvery     = 500 * time.Millisecond
	healEvery      = 5 * time.Second
	leaseTimeout   = 1500 * time.Millisecond // a process notices a longer pause
	witnessTimeout = 500 * time.Millisecond  // of a witness that tries to reach a suspect
	redialTime     = 20 * time.Millisecond
	never          = 1000 * time.Hour

	maxSeeds = 5 // the default of --cluster.max-join-peers
)

// A Node is one incarnation of a node: a process on a host.
type Node struct {
	Name, Host string

	w         *World
	roster    *roster.Roster
	instance  roster.Instance
	skew      time.Duration
	alive     bool     // the process exists
	departed  bool     // it has left gracefully
	paused    bool     // it is stopped by a signal
	starved   bool     // it is paused, and its input is buffered
	buffered  []func() // input that arrived while it was starved
	view      owner.View
	agenda    *schedule.Agenda
	loop      *schedule.Lease   // renewed by each tick
	lease     *schedule.Lease   // renewed by each tick that permits serving
	changes   int               // of the roster, at the agenda's last turn
	isViewDue bool              // a tick has found changes that view lacks
	pulse     roster.Pulse      // of the latest response since the last tick, or zero
	stage     roster.Stage      // at the last check
	alarm     int               // sequence number of the current wake-up
	peers     map[string]string // name -> address, remembered on disk
	seeds     []string          // hosts to join
	watching  map[roster.Instance]bool
	linked    int       // changes of the roster at the last update of the lifelines
	linkedAt  time.Time // the time of that update
	announced time.Time // when its last announcement of moves arrives
	round     int       // calls of reconnectPeer
	version   int       // of its labels
	cpu       processor
	monitor   monitor
	pods      podWatches
}

func addrOf(host string) string { return host + ":1" }

// Start starts a node that is named after its host. It uses the running nodes as seeds and joins
// once it is ready.
func (w *World) Start(host string) *Node { return w.StartAs(host, host) }

// StartAs is like Start for a node with the given name.
func (w *World) StartAs(name, host string) *Node {
	skew := time.Duration(0)
	if w.cfg.Skew > 0 {
		skew = time.Duration(w.rnd.Int64N(int64(2*w.cfg.Skew))) - w.cfg.Skew
	}
	return w.startWith(name, host, skew)
}

func (w *World) startWith(name, host string, skew time.Duration) *Node {
	n := w.addNode(name, host, skew)
	w.after(300*time.Millisecond+4*w.cfg.Delay, func() { // its seeds have responded
		n.deliverInput(n.becomeReady)
	})

	seeds := slices.DeleteFunc(w.Alive(), func(s *Node) bool { return s == n })
	if w.cfg.IsLarge {
		w.rnd.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
		seeds = seeds[:min(len(seeds), maxSeeds)]
	}

	for _, s := range seeds {
		n.seeds = append(n.seeds, s.Host)
		n.syncRoster(s)
	}
	return n
}

// addNode creates a process that has no peers yet.
func (w *World) addNode(name, host string, skew time.Duration) *Node {
	n := &Node{
		Name:     name,
		Host:     host,
		w:        w,
		alive:    true,
		skew:     skew,
		agenda:   schedule.NewAgenda(name),
		peers:    map[string]string{},
		watching: map[roster.Instance]bool{},
	}
	n.loop = schedule.NewLease(leaseTimeout, n.clock())
	n.lease = schedule.NewLease(leaseTimeout, n.clock())
	n.version = w.rollout.version
	n.monitor.node = n
	n.discoverTargets()

	n.instance = roster.NewInstance(n.clock(), uint16(w.rnd.Uint32()))
	for w.findIncarnation(n.instance) != nil { // StartSettled starts hundreds of nodes in one millisecond
		n.instance++
	}

	cfg := roster.Config{Name: name, Addr: addrOf(host), Instance: n.instance, Quorum: w.cfg.Quorum}
	if w.cfg.FetchKeys {
		cfg.Features = roster.FetchKeys
	}
	n.roster = roster.New(w.assignLocation(cfg))
	n.startWatching()

	w.nodes = append(w.nodes, n)
	w.byAddr[addrOf(host)] = n
	n.serveRound()

	n.runEvery(tickEvery, n.tick)
	n.runEvery(pulseEvery, n.sendPulses)
	n.runEvery(healEvery, n.reconnectPeer)
	if w.cfg.StandAside {
		n.monitor.start()
	}
	return n
}

// isRunning reports whether the node's code runs.
func (n *Node) isRunning() bool { return n.alive && !n.paused }

// clock is the node's own clock.
func (n *Node) clock() time.Time { return n.w.now.Add(n.skew) }

// StepClock sets the node's wall clock forward or back. The model has no monotonic clock, so the
// node's ages step too, which is worse than in a real process.
func (n *Node) StepClock(by time.Duration) {
	n.skew += by
	n.roster.RecordClockStep(n.clock())
	n.performActions()
}

// runEvery calls f periodically while the process runs. Each timer has a random phase.
func (n *Node) runEvery(d time.Duration, f func()) {
	var again func()
	again = func() {
		if !n.alive {
			return
		}
		if n.isRunning() {
			f()
			n.performActions()
		}
		n.w.after(d, func() { n.schedule(again) })
	}

	n.w.after(time.Duration(n.w.rnd.Int64N(int64(d))), again)
}

const lifelinesEvery = time.Second

// tick is one iteration of the membership loop. It ticks the roster, renews the leases and updates
// the lifelines.
func (n *Node) tick() {
	wasWaiting := n.lease.Lapsed(n.clock())
	if n.loop.Lapsed(n.clock()) {
		n.roster.Resume(n.clock(), n.lease.Served())
	}

	n.roster.Tick(n.clock())
	n.pulse = roster.Pulse{}
	n.isViewDue = n.changes != n.roster.Changes()

	mayServe, ignoredPause := n.roster.Permit(n.clock())
	n.loop.RenewFor(n.clock(), ignoredPause)
	if mayServe {
		n.lease.RenewFor(n.clock(), ignoredPause)
	}
	if wasWaiting {
		n.serveRound()
	}

	if c := n.roster.Changes(); c != n.linked || n.w.now.Sub(n.linkedAt) >= lifelinesEvery {
		n.linked = c
		n.linkedAt = n.w.now
		n.keepLifelines()
	}
}

// keepLifelines opens and closes lifelines to match the peers that the roster watches.
func (n *Node) keepLifelines() {
	want := map[roster.Instance]bool{}
	for _, e := range n.roster.Watched() {
		want[e.Instance] = true
		if n.peers[e.Name] != e.Addr {
			n.peers[e.Name] = e.Addr
		}

		if !n.watching[e.Instance] {
			n.watching[e.Instance] = true
			n.w.watchers[e.Instance] = append(n.w.watchers[e.Instance], n)
		}
		if to := n.w.byAddr[e.Addr]; to == nil || !to.alive || to.instance != e.Instance {
			n.w.after(redialTime, func() { n.redialPeer(e) })
		}
	}

	for instance := range n.watching {
		if !want[instance] {
			delete(n.watching, instance)
		}
	}
}

// Leave starts a graceful shutdown.
func (n *Node) Leave() {
	if n.isRunning() {
		n.roster.Leave(n.clock())
		n.performActions()
	}
}

// Kill ends the process abruptly. Peers see their lifelines break.
func (n *Node) Kill() {
	n.alive = false
	n.w.interruptions = append(n.w.interruptions, interruption{n, n.w.now, n.w.now.Add(never)})

	e := n.roster.Self()
	for _, p := range n.w.watchers[n.instance] {
		if p.watching[n.instance] && !n.w.isBlocked(n.Host, p.Host) {
			redial := func() { p.redialPeer(e) }
			n.w.after(n.w.drawDelay()+redialTime, func() { p.deliverInput(redial) })
		}
	}
}

// Vanish ends the process together with its host, so connections are not reset.
func (n *Node) Vanish() {
	n.w.offline[n.Host] = true
	n.Kill()
}

// redialPeer tries to reach a peer whose lifeline broke.
func (n *Node) redialPeer(e roster.Entry) {
	host := e.Addr[:len(e.Addr)-2]
	if !n.isRunning() || n.w.isPartitioned(n.Host, host) || n.w.faults.firewalled[host] {
		return
	}

	switch to := n.w.byAddr[e.Addr]; {
	case to == nil || !to.alive: // refused
		n.roster.Suspect(n.clock(), e.Name, e.Instance)
	case to.instance != e.Instance:
		n.syncRoster(to)
	}
	n.performActions()
}

// Pause stops the process for d, as SIGSTOP does. When it wakes, its loop and
// its clock run in any order.
func (n *Node) Pause(d time.Duration) {
	n.paused = true
	n.w.interruptions = append(n.w.interruptions, interruption{n, n.w.now, n.w.now.Add(d)})
	n.w.after(d, func() {
		n.paused = false
		if !n.alive {
			return
		}

		if n.w.rnd.IntN(2) == 0 {
			n.serveRound()
		}
		n.tick()
		n.performActions()
		n.serveRound()
	})
}

// Starve keeps the process off the CPU for d. Unlike Pause, it loses no input:
// messages wait in the socket buffers until the process runs again.
func (n *Node) Starve(d time.Duration) {
	n.w.traceEvent("  " + n.Name + " is starved for " + d.String())
	n.Pause(d)
	n.starved = true
	n.w.after(d, func() {
		input := n.buffered
		n.starved = false
		n.buffered = nil
		for _, f := range input {
			n.deliverInput(f)
		}
	})
}

// deliverInput runs f in the process and performs the resulting actions. A starved
// process runs f later; a paused or dead one never does.
func (n *Node) deliverInput(f func()) {
	n.schedule(func() {
		switch {
		case n.isRunning():
			f()
			n.performActions()
		case n.starved:
			n.buffered = append(n.buffered, f)
		}
	})
}

// sendPulses sends a pulse along every lifeline that others keep to n.
func (n *Node) sendPulses() {

	p := n.roster.Pulse(n.clock())
	list := n.w.watchers[n.instance]
	kept := list[:0]
	for _, to := range list {
		if !to.alive || !to.watching[n.instance] {
			continue
		}
		kept = append(kept, to)

		// Acknowledgements must get through too.
		if !n.w.isPartitioned(n.Host, to.Host) && !n.w.faults.firewalled[n.Host] {
			n.roster.RecordRequest(n.clock()) // stands for the peer's regular requests
			n.w.send(n, to, func() { to.roster.Compare(to.clock(), n.Name, p, -1) })
		}
	}
	n.w.watchers[n.instance] = kept
}

// reconnectPeer syncs with one remembered peer that is missing, or with a seed if the node has no
// live peers.
func (n *Node) reconnectPeer() {
	list := n.roster.Living(n.clock())
	living := make(map[string]bool, len(list))
	for _, e := range list {
		living[e.Addr] = true
	}

	n.round++
	var missing []*Node
	for _, to := range n.w.nodes { // in a deterministic order
		addr := addrOf(to.Host)
		needsSeed := len(living) == 0 && slices.Contains(n.seeds, to.Host)
		remembered := n.peers[to.Name] == addr || needsSeed
		if remembered && !living[addr] && n.w.byAddr[addr] == to {
			missing = append(missing, to)
		}
	}

	if len(missing) > 0 {
		n.syncRoster(missing[n.round%len(missing)])
	}
}

// syncRoster exchanges all roster entries in both directions.
func (n *Node) syncRoster(to *Node) {
	mine := n.roster.Entries()
	sent := n.w.now
	n.w.sendRequest(n, to, func() {
		if !to.alive {
			return
		}
		to.roster.Heard(to.clock(), n.Name, n.instance)
		to.roster.Learn(to.clock(), mine...)

		theirs := to.roster.Entries()
		p := to.makeResponsePulse()
		n.w.send(to, n, func() {
			delete(n.cpu.pending, messageID{roster.Sync, addrOf(to.Host)})
			n.roster.Learn(n.clock(), theirs...)
			n.roster.Compare(n.clock(), to.Name, p, n.w.now.Sub(sent))
			n.roster.RecordSync(to.Name, sent.Add(n.skew))
		})
	})
}

// StartSettled starts n nodes as a cluster that converged long ago.
func (w *World) StartSettled(n int) {
	var entries []roster.Entry
	for i := range n {
		name := fmt.Sprintf("node-%d", i)
		w.addNode(name, name, 0).roster.Ready(w.now.Add(-time.Hour))
		entries = append(entries, w.nodes[i].roster.Self())
	}

	for _, p := range w.nodes {
		p.roster.Learn(w.now, entries...)
		p.roster.Take()
		for _, e := range entries {
			p.roster.Acked(w.now, e.Name, e.Instance, p.roster.Self().Seq)
		}
	}
}
