package standaside

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

const (
	// Period is the time between two calls of Plan. It must not exceed flapPollPeriod.
	Period = time.Second

	// pollPeriod is the interval between comparisons with peers, and between checks of the scrape
	// results. It allows several comparisons within staleAfter, and usually costs one request.
	pollPeriod = 5 * time.Second

	// flapPollPeriod replaces pollPeriod while the node flaps, because the next flap may come soon.
	flapPollPeriod = 2 * time.Second

	// sharedFlapPause replaces it after a poll has found that the peers flap too. They are probably short of
	// CPU time, which further polls would only use up.
	sharedFlapPause = 30 * time.Second

	// maxCompared is the number of peers that represent a larger cluster. A fault that all nodes share would
	// otherwise make each node poll all others.
	maxCompared = 16

	// The time aside doubles from minAsideTime to maxAsideTime. It is reset after maxAsideTime in
	// service.
	minAsideTime = time.Minute
	maxAsideTime = 30 * time.Minute
)

// State describes a node at one instant.
type State struct {
	Peers     []string // the live nodes of any build, sorted
	Connected []string // the peers to which a connection is open anyway; may be empty
	Contact   roster.Contact
	Targets   iter.Seq2[Target, Result] // the shared targets, with the result of a recent scrape here
}

// A Result is the outcome of a scrape.
type Result uint8

// Results.
const (
	NotScraped Result = iota
	Succeeded
	Failed
)

// A Check lists requests that are made at the same time.
type Check struct {
	Peers   []string // the nodes from which a Report is requested
	Probe   []Target // the targets that this node and the first Probers of Peers connect to
	Probers int
}

// IsEmpty reports whether c has no requests or probes.
func (c *Check) IsEmpty() bool { return len(c.Peers)+len(c.Probe) == 0 }

// A Finding is a fault of this node. The zero Finding means that the node is healthy.
type Finding struct {
	Fault  roster.Fault
	Detail string // human-readable evidence
}

// An Action is the decision of a Detector.
type Action uint8

// Actions.
const (
	Stay Action = iota
	StepAside
	Return
)

// A Detector finds the faults of one node. The zero value is ready to use.
type Detector struct {
	lists      listCheck
	reach      reachCheck
	contact    roster.Contact
	flapsAlone bool // most peers had no interruption while this node was flapping

	sharedAt time.Time // when a poll last found that its peers flap too
	polledAt time.Time
	polls    int // selects the peers

	steps      int       // how often the node has stepped aside recently
	returnAt   time.Time // the earliest return; zero: the node is not aside
	returnedAt time.Time
}

// Plan returns the requests that are due. Their results go to Record before the next call.
func (d *Detector) Plan(now time.Time, s State) Check {
	d.contact = s.Contact
	d.flapsAlone = d.flapsAlone && s.Contact.IsFlapping
	if len(s.Peers) == 0 {
		return Check{}
	}

	var c Check
	c.Probe, c.Probers = d.reach.planProbes(now, s.Targets)
	count := d.planPoll(now, c.Probers)
	c.Peers = d.selectPeers(s, c, count)
	c.Probers = min(c.Probers, len(c.Peers))

	d.lists.isComplete = len(c.Peers) == min(maxCompared, len(s.Peers))
	return c
}

// planPoll returns the number of peers from which a Report is due, including the probers.
func (d *Detector) planPoll(now time.Time, probers int) int {
	elapsed := now.Sub(d.polledAt)
	isDue := elapsed >= pollPeriod

	// A node that flaps alone keeps checking, because its peers may become starved while it stands aside.
	needsFlapCheck := d.contact.IsFlapping && now.Sub(d.sharedAt) >= sharedFlapPause
	isFlapCheckDue := needsFlapCheck && elapsed >= flapPollPeriod
	isSuspectCheckDue := isDue && len(d.lists.suspects) > 0

	switch {
	case d.lists.isUrgent, isFlapCheckDue, isSuspectCheckDue:
		d.polledAt = now
		return maxCompared
	case isDue:
		d.polledAt = now
		return max(probers, 1)
	}
	return probers
}

// selectPeers returns up to count peers for c, whose probes are already planned.
func (d *Detector) selectPeers(s State, c Check, count int) []string {
	first := d.reach.trials // the probers stay the same during a trial
	if c.Probers == 0 && count > 0 {
		d.polls++
		first = d.polls
	} else if c.Probers > 0 && len(c.Probe) > 0 && slices.Contains(s.Peers, c.Probe[0].Witness) {
		first = slices.Index(s.Peers, c.Probe[0].Witness)
	}

	// A routine poll in a large cluster uses a connection that is open anyway.
	candidates := s.Peers
	isRoutine := count == 1 && c.Probers == 0
	if isRoutine && len(s.Peers) > maxCompared && len(s.Connected) > 0 {
		candidates = s.Connected
	}

	var peers []string
	for i := range min(count, len(candidates)) {
		peers = append(peers, candidates[(first+i)%len(candidates)])
	}
	return peers
}

// Record evaluates a Check. The map has the reports of the peers that responded.
func (d *Detector) Record(now time.Time, c Check, own Report, peers map[string]Report) {
	if len(c.Probe) > 0 {
		d.reach.recordProbes(now, c, own, peers)
	}
	if len(c.Peers) == 0 {
		return
	}

	d.lists.recordReports(now, own, peers, len(c.Peers)+1)

	if d.contact.IsFlapping && d.lists.isComplete {
		d.compareInterruptions(now, peers, len(c.Peers)+1)
	}
}

// compareInterruptions decides whether this node flaps alone. nodes counts it and the polled peers.
func (d *Detector) compareInterruptions(now time.Time, peers map[string]Report, nodes int) {
	interrupted := 0
	for _, r := range peers {
		if r.WasInterrupted {
			interrupted++
		}
	}

	// A silent peer may share the fault, so it does not count as steady.
	steady := len(peers) - interrupted
	switch {
	case 2*steady > nodes:
		d.flapsAlone = true
	case interrupted > steady:
		if d.flapsAlone && !d.returnAt.IsZero() { // the peers can do its work no better
			d.returnAt = now
		}
		d.flapsAlone = false
		d.sharedAt = now
	}
}

// Finding returns the most serious fault that the node has now.
func (d *Detector) Finding() Finding {
	switch {
	case d.flapsAlone:
		return Finding{Fault: roster.Flapping}
	case d.contact.IsUnreachable:
		return Finding{Fault: roster.UnreachableNode}
	}
	return cmp.Or(d.reach.finding, d.lists.findFault())
}

// Decide returns the next action. isAside is true if the node has announced that it stands aside.
func (d *Detector) Decide(now time.Time, isAside bool) Action {
	wasAside := !d.returnAt.IsZero()
	switch {
	case isAside && !wasAside:
		if now.Sub(d.returnedAt) >= maxAsideTime {
			d.steps = 0
		}

		// A node without work may look healthy although its fault remains. The backoff limits how often such
		// a node takes its targets back and gives them up again.
		d.returnAt = now.Add(backoff.Delay(minAsideTime, maxAsideTime, d.steps))
	case !isAside && wasAside:
		// The cluster cancels a step if too many nodes stand aside, which says nothing about this node.
		if !now.Before(d.returnAt) {
			d.steps++
		}
		d.returnAt = time.Time{}
		d.returnedAt = now
	}

	isHealthy := d.Finding().Fault == roster.NoFault
	switch {
	case !isAside && !isHealthy:
		return StepAside
	case isAside && isHealthy && !now.Before(d.returnAt):
		return Return
	}
	return Stay
}
