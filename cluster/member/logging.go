package member

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A stageLog logs the changes of this node's stage and of its announced end.
type stageLog struct {
	cfg    *Config
	stage  roster.Stage // at the previous tick
	until  time.Time    // the end that was last logged, or zero
	quorum quorumState  // at the previous tick

	isStarved bool // at the previous tick
}

// logTick logs the deaths in a tick and the changes since the previous one.
func (l *stageLog) logTick(tick tickResult) {
	l.logPauses(tick)

	switch tick.stage {
	case l.stage:
	case roster.Displaced:
		l.cfg.Log.Error("another node has this node's name; this one serves nothing until that one is gone: "+
			"give each its own with --cluster.node-name",
			"name", l.cfg.Name, "other", tick.rival)
	default:
		l.cfg.Log.Info("cluster stage", "stage", tick.stage, "before", l.stage)
	}
	l.stage = tick.stage

	for _, d := range tick.deaths {
		l.cfg.Log.Warn("a node is dead; the others scrape its targets", "node", d.Name, "after", d.Known.Sub(d.Proof))
	}

	if tick.stage != roster.Leaving || tick.until.Equal(l.until) {
		return
	}
	if l.until.IsZero() {
		l.cfg.Log.Info("this node continues to scrape until its peers take over its targets", "until", tick.until)
	} else {
		l.cfg.Log.Info("leaving is postponed: a peer has not acknowledged it in time", "until", tick.until)
	}
	l.until = tick.until
}

// logPauses logs a withdrawal, and the start of a shortage of CPU time.
func (l *stageLog) logPauses(tick tickResult) {
	isRejoining := l.stage == roster.Serving && tick.stage == roster.Joining
	if tick.isFenced || isRejoining {
		l.cfg.Log.Warn("this node did not run for a while, or its clock jumped; it leaves the cluster and joins again")
	}

	if tick.isStarved && !l.isStarved {
		l.cfg.Log.Warn("this node is " + starvedText)
	}
	l.isStarved = tick.isStarved
}

// A quorumState is the size of the cluster in relation to Config.Quorum.
type quorumState uint8

const (
	quorumMet quorumState = iota
	quorumAwaited
	quorumTimedOut
)

// logQuorum logs when the wait for the minimum size of the cluster starts, ends or times out.
func (l *stageLog) logQuorum(view owner.View, now time.Time) {
	state := quorumMet
	since, isBelow := view.Below(now)
	switch {
	case isBelow && since.IsZero():
		return // no node serves yet
	case isBelow && view.Admits(now):
		state = quorumTimedOut
	case isBelow:
		state = quorumAwaited
	}
	if state == l.quorum {
		return
	}

	l.quorum = state
	log := l.cfg.Log.With("nodes", view.Size(now), "needed", l.cfg.Quorum.Size)
	switch state {
	case quorumMet:
		log.Info("the cluster has reached --cluster.wait-for-size")
	case quorumAwaited:
		log.Info("shared targets are not scraped until the cluster reaches --cluster.wait-for-size")
	case quorumTimedOut:
		log.Warn("--cluster.wait-timeout has expired; scraping with fewer nodes than --cluster.wait-for-size")
	}
}

// An aloneLog limits the log messages about attempts to join.
type aloneLog struct {
	cfg       *Config
	since     time.Time  // of the first failure; zero after a success
	loggedAt  time.Time  // of the last message
	logged    joinResult // the subject of that message
	hasJoined bool       // the latest attempt succeeded
}

// logJoined records a successful attempt, and logs it unless the previous one succeeded too.
func (a *aloneLog) logJoined() {
	if !a.hasJoined {
		a.cfg.Log.Info("found peers; this node is a member of their cluster")
	}

	a.hasJoined = true
	a.since = time.Time{}
	a.loggedAt = time.Time{}
}

// logAlone logs that this node continues without peers, at info level while it may simply be the
// first node. It repeats the message only if the result changes or a failure persists.
func (a *aloneLog) logAlone(result joinResult, reason string) {
	a.hasJoined = false
	now := time.Now()
	if a.since.IsZero() {
		a.since = now
	}

	long := cmp.Or(a.cfg.Rejoin, time.Minute)
	lasting := result != joinNoPeers && now.Sub(a.since) >= long
	isNew := a.loggedAt.IsZero() || result != a.logged
	isReminderDue := lasting && now.Sub(a.loggedAt) >= long
	if !isNew && !isReminderDue {
		return
	}

	a.loggedAt = now
	a.logged = result
	switch {
	case result == joinNoPeers:
		a.cfg.Log.Info("no other node is known yet; this node starts the cluster")
	case result == joinNoResponse && !lasting:
		a.cfg.Log.Info("no peer responds yet; this node runs alone and tries again", "why", reason)
	default:
		a.cfg.Log.Warn("no peer found; this node runs alone and tries again", "why", reason)
	}
}
