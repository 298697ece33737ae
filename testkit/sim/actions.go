package sim

import (
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// performActions performs the roster's pending actions, and runs a round if the View has changed.
func (n *Node) performActions() {
	for _, a := range n.roster.Take() {
		if n.admitMessage(a) {
			n.performAction(a)
		}
	}

	if s := n.roster.Stage(); s != n.stage {
		n.stage = s
		n.w.traceEvent("  " + n.Name + " is " + s.String())
	}

	if n.needsNewView() {
		n.serveRound()
	}
}

// needsNewView reports whether the node builds a View for its next round.
func (n *Node) needsNewView() bool {
	if n.w.cfg.IsLarge {
		return n.isViewDue
	}
	return n.changes != n.roster.Changes()
}

func (n *Node) performAction(a roster.Action) {
	switch a.Do {
	case roster.Send:
		n.sendEntries(n.w.byAddr[a.Addr], a)
	case roster.Ask:
		n.requestProbe(n.w.byAddr[a.Addr], a)
	case roster.Sync:
		if to := n.w.byAddr[a.Addr]; to != nil {
			n.syncRoster(to)
		}
	case roster.Announce:
		if n.roster.Stage() == roster.Displaced || len(n.w.nodes) > 100 {
			return
		}

		self := n.roster.Self()
		self.Loans = roster.Loans{Seq: 1} // as in EncodeMetadata
		for _, p := range n.w.nodes {     // gossip reaches all nodes, with a delay
			if p != n && p.alive && !n.w.faults.firewalled[p.Host] {
				n.w.send(n, p, func() { p.roster.Learn(p.clock(), self) })
			}
		}
	case roster.Depart:
		n.serveRound() // a schedule.Clock serves the slots that are due before it stops
		n.alive = false
		n.departed = true

		if n.w.logs != nil {
			n.w.logs.closeSource(n)
		}
		if n.w.delivery != nil {
			n.w.delivery.writers[n].shutDown()
		}
	}
}

func (n *Node) sendEntries(to *Node, a roster.Action) {
	sent := n.w.now
	n.w.sendRequest(n, to, func() {
		to.roster.Heard(to.clock(), n.Name, n.instance)
		to.roster.Learn(to.clock(), a.Entries...)

		self := to.roster.Self()
		p := to.makeResponsePulse()
		n.w.send(to, n, func() {
			n.roster.Learn(n.clock(), self)
			n.roster.Compare(n.clock(), to.Name, p, n.w.now.Sub(sent))
			for _, e := range a.Entries {
				if e.Instance == n.instance {
					delete(n.cpu.pending, messageID{roster.Send, a.Addr})
					n.roster.Acked(n.clock(), to.Name, to.instance, e.Seq)
				}
			}
		})
	})
}

// makeResponsePulse returns the pulse for the response to a message with entries. As in cluster/member,
// only the first message after a tick updates its digest in a large cluster.
func (n *Node) makeResponsePulse() roster.Pulse {
	if !n.w.cfg.IsLarge || n.pulse.Digest == 0 {
		n.pulse = n.roster.Pulse(n.clock())
	}

	n.pulse.Clock = n.clock()
	return n.pulse
}

// requestProbe makes a peer check a suspect. The peer responds at once if it has recent contact,
// and otherwise probes the suspect.
func (n *Node) requestProbe(to *Node, a roster.Action) {
	respond := func(reachable bool) {
		n.w.send(to, n, func() {
			n.roster.Heard(n.clock(), to.Name, to.instance) // every response is a proof of life
			n.roster.Answered(n.clock(), a.Suspect, a.Instance, reachable)
		})
	}

	n.w.sendRequest(n, to, func() {
		if to.roster.Hears(to.clock(), a.Suspect, a.Instance) {
			respond(true)
			return
		}

		hasResponded := false
		reply := func(reachable bool) {
			if !hasResponded && to.isRunning() {
				hasResponded = true
				respond(reachable)
			}
		}

		suspect := n.w.findIncarnation(a.Instance)
		if suspect != nil && !suspect.alive && !n.w.isPartitioned(to.Host, suspect.Host) {
			n.w.after(n.w.drawDelay(), func() { reply(false) }) // refused
			return
		}

		n.w.sendRequest(to, suspect, func() { n.w.send(suspect, to, func() { reply(true) }) })
		n.w.after(witnessTimeout, func() { reply(false) })
	})
}

// findIncarnation returns the node that has this instance, or nil.
func (w *World) findIncarnation(instance roster.Instance) *Node {
	for _, n := range w.nodes {
		if n.instance == instance {
			return n
		}
	}
	return nil
}

// serveRound serves the slots that are due, unless the lease has lapsed.
func (n *Node) serveRound() {
	if !n.isRunning() || !n.lease.Use(n.clock()) {
		return
	}

	changed := n.needsNewView()
	if changed {
		n.isViewDue = false
		n.changes = n.roster.Changes()
		n.view = n.w.viewOf(n.roster)
	}

	round := n.agenda.Turn(n.clock(), n.view, changed)
	for _, d := range round.Due {
		n.w.serveSlot(n, d)
	}
	n.announceMoves(round.Moves)

	if n.w.logs != nil {
		n.w.logs.advanceTable(n, round)
	}
	if n.w.delivery != nil {
		n.w.delivery.handleRound(n, round)
	}

	n.alarm++
	alarm := n.alarm
	if at, ok := n.agenda.Next(); ok {
		n.w.after(at.Sub(n.clock()), func() {
			if alarm == n.alarm {
				n.schedule(n.serveRound)
			}
		})
	}
}
