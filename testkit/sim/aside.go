package sim

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/standaside"
)

const scrapeComponent = "prometheus.scrape.all"

// A monitor runs the real standaside.Detector of one process, as standaside.Monitor does.
type monitor struct {
	node     *Node
	detector standaside.Detector
	isBusy   bool // a check is in progress
	list     standaside.List
	scrapes  map[int]scrapeResult // the latest of each target
	steps    int                  // that the roster has accepted
}

type scrapeResult struct {
	at     time.Time
	failed bool
}

// discoverTargets gives the node the targets that its discovery returns now.
func (n *Node) discoverTargets() {
	entries := n.w.listEntries(n.version)[:n.w.faults.countTargets(n.Host, len(n.w.keys))]
	n.agenda.Set(n.clock(), n.selectDiscovered(entries))

	list := standaside.List{Count: len(entries), Changed: n.clock()}
	for _, e := range entries {
		list.Digest = list.Digest.Add(e.Key)
	}
	if list.Digest != n.monitor.list.Digest || n.monitor.list.Changed.IsZero() {
		n.monitor.list = list
	}
}

// recordScrape records a slot of a target. It reports whether the node has reached the target.
func (m *monitor) recordScrape(target int) bool {
	isReached := m.node.w.canReach(m.node.Host)
	if m.scrapes != nil {
		m.scrapes[target] = scrapeResult{m.node.clock(), !isReached}
	}
	return isReached
}

func (m *monitor) start() {
	m.scrapes = map[int]scrapeResult{}
	m.node.runEvery(standaside.Period, m.tick)
}

func (m *monitor) tick() {
	if m.isBusy {
		return
	}

	n := m.node
	state := standaside.State{Contact: n.roster.Contact(n.clock()), Targets: m.yieldTargets}
	addrs := map[string]string{}
	for _, e := range n.roster.Living(n.clock()) {
		state.Peers = append(state.Peers, e.Name)
		addrs[e.Name] = e.Addr
	}

	if c := m.detector.Plan(n.clock(), state); c.IsEmpty() {
		m.applyDecision()
	} else {
		m.runCheck(c, addrs)
	}
}

func (m *monitor) yieldTargets(yield func(standaside.Target, standaside.Result) bool) {
	for i := range m.list.Count {
		s := m.scrapes[i]
		result := standaside.Succeeded
		if m.node.clock().Sub(s.at) > standaside.RecentScrapes {
			result = standaside.NotScraped
		} else if s.failed {
			result = standaside.Failed
		}

		if !yield(standaside.Target{Component: scrapeComponent, Key: owner.Key(i)}, result) {
			return
		}
	}
}

// runCheck ends when all peers have responded, or at the timeout. Probes that fail take that long.
func (m *monitor) runCheck(c standaside.Check, addrs map[string]string) {
	n := m.node
	reports := map[string]standaside.Report{}
	own := m.buildReport(c.Probe)

	isDone := false
	finish := func() {
		if !isDone {
			isDone = true
			m.isBusy = false
			n.deliverInput(func() {
				m.detector.Record(n.clock(), c, own, reports)
				m.applyDecision()
			})
		}
	}

	m.isBusy = true
	n.w.after(standaside.ProbeTimeout+time.Second, finish)

	for i, name := range c.Peers {
		to := n.w.byAddr[addrs[name]]
		probe := c.Probe
		if i >= c.Probers {
			probe = nil
		}

		n.w.sendRequest(n, to, func() {
			r := to.monitor.buildReport(probe)
			n.w.send(to, n, func() {
				reports[name] = r
				if len(reports) == len(c.Peers) && len(c.Probe) == 0 {
					finish()
				}
			})
		})
	}
}

func (m *monitor) buildReport(probe []standaside.Target) standaside.Report {
	n := m.node
	r := standaside.Report{
		Lists:          map[string]standaside.List{scrapeComponent: m.list},
		WasInterrupted: n.roster.Contact(n.clock()).WasInterrupted,
		Config:         string(rune('a' + n.version)),
	}

	for _, t := range probe {
		if int(t.Key) < m.list.Count && n.w.canReach(n.Host) {
			r.Connected++
		}
	}
	return r
}

func (m *monitor) applyDecision() {
	n := m.node
	switch m.detector.Decide(n.clock(), n.roster.Self().Aside != roster.NoFault) {
	case standaside.StepAside:
		if n.roster.StepAside(n.clock(), m.detector.Finding().Fault) == nil {
			m.steps++
		}
	case standaside.Return:
		n.roster.Return(n.clock())
	}
}

// ListAside returns the names of the running nodes that stand aside.
func (w *World) ListAside() (names []string) {
	for _, n := range w.Alive() {
		if n.roster.Stage() == roster.Aside {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}
