package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A node cannot tell a split from the failure of its peers' hosts, so a cut-off has a limit.
const (
	// minorityCutOff is the time for which queries still return the last sample of a series.
	minorityCutOff = 5 * time.Minute

	// halfCutOff is shorter, because one of two hosts fails more often than the network between them.
	halfCutOff = time.Minute
)

// A census compares this node's side of the cluster with the peers that have fallen silent.
type census struct {
	living, silent int // this node counts as living
	latestDeath    time.Time
	lacksFirstName bool // the first of all these names is silent
}

// takeCensus counts the nodes. Peers that have left, crashed or restarted are on neither side.
func (t *table) takeCensus(now time.Time) census {
	c := census{living: 1}
	firstName := t.cfg.Name
	hasCrashes := false

	for _, p := range t.peers {
		switch {
		case !p.hasDeparted(now):
			c.living++
		case t.hasFallenSilent(now, p):
			c.silent++
			c.latestDeath = maxTime(c.latestDeath, p.diedAt)
		default:
			hasCrashes = hasCrashes || (p.Down && p.hasRefused)
			continue
		}

		if p.Name < firstName {
			firstName = p.Name
			c.lacksFirstName = p.Down
		}
	}

	// In a large cluster most deaths are only reported, and probably have the cause of the observed ones.
	if hasCrashes && len(t.peers) > maxSmallPeers {
		c.silent = 0
	}
	return c
}

// hasFallenSilent reports whether p was found dead without evidence that its process has ended.
func (t *table) hasFallenSilent(now time.Time, p *peerState) bool {
	hasEnded := p.hasRefused || !p.Until.IsZero() || p.Name == t.cfg.Name
	if hasEnded || p.diedAt.IsZero() {
		return false
	}

	replaces := func(o *peerState) bool { return o.Instance > p.Instance || !o.hasDeparted(now) }
	return !slices.ContainsFunc(t.peers.listNamed(p.Name), replaces)
}

// updateCutOff starts a cut-off when this node's side has no majority, and ends it when it has one
// again. The cut-off outlasts the entries of the silent peers.
func (t *table) updateCutOff(now time.Time) {
	c := t.takeCensus(now)

	limit := halfCutOff
	if c.silent > c.living {
		limit = minorityCutOff
	}
	until := c.latestDeath.Add(limit)

	switch {
	case c.silent >= c.living && until.After(t.cutOff.Until):
		isMinority := c.silent > c.living || c.lacksFirstName
		t.cutOff = owner.CutOff{From: c.latestDeath, Until: until, IsMinority: isMinority}
		t.sizeBeforeCutOff = c.living + c.silent
		t.changes++
	case now.Before(t.cutOff.Until) && 2*c.living > t.sizeBeforeCutOff:
		t.cutOff.Until = now
		t.changes++
	}
}
