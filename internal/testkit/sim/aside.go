package sim

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/fleet/aside"
)

const scrapeComponent = "prometheus.scrape.all"

// A monitor runs the real aside.Detector of one process, as aside.Monitor does.
type monitor struct {
	node     *Node
	detector aside.Detector
	isBusy   bool // a check is in progress
	list     aside.List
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

	list := aside.List{Count: len(entries), Changed: n.clock()}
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
	m.node.runEvery(aside.Period, m.tick)
}

func (m *monitor) tick() {
	if m.isBusy {
		return
	}

	n := m.node
	state := aside.State{Contact: n.roster.Contact(n.clock()), Targets: m.yieldTargets}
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

func (m *monitor) yieldTargets(yield func(aside.Target, aside.Result) bool) {
	for i := range m.list.Count {
		s := m.scrapes[i]
		result := aside.Succeeded
		if m.node.clock().Sub(s.at) > aside.RecentScrapes {
			result = aside.NotScraped
		} else if s.failed {
			result = aside.Failed
		}

		if !yield(aside.Target{Component: scrapeComponent, Key: owner.Key(i)}, result) {
			return
		}
	}
}

// runCheck ends when all peers have responded, or at the timeout. Probes that fail take that long.
func (m *monitor) runCheck(c aside.Check, addrs map[string]string) {
	n := m.node
	reports := map[string]aside.Report{}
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
	n.w.after(aside.ProbeTimeout+time.Second, finish)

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

func (m *monitor) buildReport(probe []aside.Target) aside.Report {
	n := m.node
	r := aside.Report{
		Lists:          map[string]aside.List{scrapeComponent: m.list},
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
	case aside.StepAside:
		if n.roster.StepAside(n.clock(), m.detector.Finding().Fault) == nil {
			m.steps++
		}
	case aside.Return:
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
