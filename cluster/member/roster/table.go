package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// Limits on the number of entries that peers can add.
const (
	maxPeers     = 10_000
	maxNamesakes = 100 // incarnations of one node; a node in a crash loop has many
)

// A table stores the entries of all nodes, and derives the View and the digest from them.
//
// Both are cached, so code that modifies an entry must increment changes.
type table struct {
	cfg *Config

	self        Entry
	isDisplaced bool // self is left out of the View, because another process has its name
	peers       peerList
	foreign     map[string]owner.Member // participants without divvy metadata, by name
	tombstones  tombstoneList
	expiredAt   time.Time // when expireDeparted last ran

	cutOff           owner.CutOff // the latest
	sizeBeforeCutOff int

	changes     int
	view        owner.View
	viewChanges int // changes when view was built
	digest      cachedDigest
}

func newTable(cfg *Config) *table {
	return &table{
		cfg: cfg,
		self: Entry{
			Name:     cfg.Name,
			Addr:     cfg.Addr,
			Instance: cfg.Instance,
			Seq:      1,
			Version:  cfg.Version,
			Zone:     cfg.Zone,
			Config:   cfg.Config,
			Loans:    Loans{Seq: 1},
			Features: cfg.Features,
			Host:     owner.HostKey(cfg.Host),
		},
		foreign:     map[string]owner.Member{},
		viewChanges: -1,
	}
}

// insertPeer adds an unknown incarnation at index i of peers. It returns false if a limit is
// reached or the entry has already expired.
func (t *table) insertPeer(now time.Time, i int, e Entry) bool {
	isFull := len(t.peers) >= maxPeers || len(t.peers.listNamed(e.Name)) >= maxNamesakes

	// Without this check, nodes would keep returning an expired entry to each other in their exchanges.
	hasExpired := e.hasDeparted(now) && now.Sub(e.endTime()) > t.cfg.Retain
	if isFull || hasExpired {
		return false
	}

	e = t.applyTombstone(e)
	t.peers = slices.Insert(t.peers, i, &peerState{
		Entry:        e,
		hash:         hashName(e.Name),
		discoveredAt: now,
		seenAt:       now,
		lastClock:    e.Instance.Started(),
	})
	t.changes++
	return true
}

// applyTombstone returns the entry to insert for an incarnation that is not in the View: e, or its
// tombstone if that is newer. Inserting the tombstone propagates the end to the sender of e.
//
// An end that the node announced itself is certain. A death may be false, so it counts only if a
// later incarnation has the name.
func (t *table) applyTombstone(e Entry) Entry {
	final, ok := t.tombstones.popEntry(e.Name, e.Instance)
	if !ok {
		return e
	}

	final.mergeExtensions(&e)
	e.mergeExtensions(&final)
	if final.supersedes(&e) && (!final.Until.IsZero() || t.hasSuccessor(&final)) {
		return final
	}
	return e
}

// hasSuccessor reports whether a later incarnation claims the name of e.
func (t *table) hasSuccessor(e *Entry) bool {
	follows := func(o *Entry) bool { return o.Name == e.Name && o.Instance > e.Instance && o.claimsName() }
	if follows(&t.self) {
		return true
	}
	return slices.ContainsFunc(t.peers.listNamed(e.Name), func(p *peerState) bool { return follows(&p.Entry) })
}

// setForeign implements [Roster.SetForeign].
func (t *table) setForeign(now time.Time, name string, takesPart bool) {
	m, known := t.foreign[name]
	switch {
	case takesPart && (!known || !m.Until.IsZero()):
		t.foreign[name] = owner.Member{Name: name, From: truncateMillis(now), Peer: true, Foreign: true}
		t.changes++
	case !takesPart && known && m.Until.IsZero():
		m.Until = truncateMillis(now)
		t.foreign[name] = m
		t.changes++
	}
}

// setTopology implements [Roster.SetTopology].
func (t *table) setTopology(topology owner.Topology) {
	if !topology.Equal(t.view.Topology()) {
		t.view = t.view.WithTopology(topology)
		t.changes++
	}
}

// expiryInterval saves a scan of all peers on each Tick. It is small beside Config.Retain.
const expiryInterval = time.Second

// expireDeparted removes members that departed more than Config.Retain ago. It keeps them while the
// cluster is below the quorum, whose timeout starts at their departure.
func (t *table) expireDeparted(now time.Time) {
	if now.Sub(t.expiredAt).Abs() < expiryInterval {
		return
	}
	t.expiredAt = now

	if t.cfg.Quorum.Size > 1 {
		if _, below := t.currentView().Below(now); below {
			return
		}
	}

	var ended []*peerState
	t.peers = slices.DeleteFunc(t.peers, func(p *peerState) bool {
		if !p.hasDeparted(now) || now.Sub(maxTime(p.endTime(), p.seenAt)) <= t.cfg.Retain {
			return false
		}
		ended = append(ended, p)
		return true
	})
	t.tombstones.addAndExpire(now, ended)
	if len(ended) > 0 {
		t.changes++
	}

	for name, m := range t.foreign {
		if !m.Until.IsZero() && now.Sub(m.Until) > t.cfg.Retain {
			delete(t.foreign, name)
			t.changes++
		}
	}
}

// currentView implements [Roster.View].
func (t *table) currentView() owner.View {
	if t.viewChanges != t.changes {
		t.view = t.view.With(t.listMembers()...).WithLoans(t.listLoans()).WithQuorum(t.cfg.Quorum)
		t.view = t.view.WithCutOff(t.cutOff)
		t.viewChanges = t.changes
	}
	return t.view
}

// listMembers implements [Roster.Members].
func (t *table) listMembers() []owner.Member {
	members := make([]owner.Member, 0, len(t.peers)+len(t.foreign)+1)
	if !t.isDisplaced && !t.isOutranked(&t.self) {
		members = t.self.appendWindows(members)
	}

	own := len(members)
	for i, p := range t.peers {
		isUnique := p.Name != t.cfg.Name && !t.peers.hasNamesake(i) // saves a search for most peers
		if isUnique || !t.isOutranked(&p.Entry) {
			members = p.appendWindows(members)
		}
	}
	for i := range members[own:] {
		members[own+i].Peer = true
	}

	for _, m := range t.foreign {
		members = append(members, m)
	}
	return members
}

// listLoans implements [Roster.Loans].
func (t *table) listLoans() []owner.Loan {
	var list []owner.Loan
	add := func(e *Entry) {
		for _, l := range e.Loans.List {
			until := minNonZeroTime(minNonZeroTime(l.Until, e.endTime()), t.findVoidTime(l))
			if until.IsZero() || until.After(l.From) {
				list = append(list, owner.Loan{
					At:     l.At,
					Holder: e.Name,
					From:   l.From,
					Until:  until,
					Since:  l.Since,
					Zone:   l.Zone,
				})
			}
		}
	}

	if !t.isDisplaced && !t.isOutranked(&t.self) {
		add(&t.self)
	}
	for _, p := range t.peers {
		if len(p.Loans.List) > 0 && !t.isOutranked(&p.Entry) {
			add(&p.Entry)
		}
	}
	return list
}

// isOutranked reports whether e claims a name for which another incarnation has priority.
func (t *table) isOutranked(e *Entry) bool {
	if !e.claimsName() {
		return false
	}

	isNamesakeOfSelf := t.self.Name == e.Name && &t.self != e
	selfClaimsName := !t.isDisplaced && t.self.claimsName()
	if isNamesakeOfSelf && selfClaimsName && t.self.hasPriorityOver(e) {
		return true
	}

	return slices.ContainsFunc(t.peers.listNamed(e.Name), func(o *peerState) bool {
		return &o.Entry != e && o.claimsName() && o.hasPriorityOver(e)
	})
}

// findRival returns a live peer that has this node's name and priority over it, or nil.
func (t *table) findRival() *peerState {
	for _, p := range t.peers.listNamed(t.cfg.Name) {
		// Two processes cannot share an address, so an entry with this node's address is a dead predecessor.
		if p.claimsName() && p.Addr != t.cfg.Addr && p.hasPriorityOver(&t.self) {
			return p
		}
	}
	return nil
}

// hasParticipants implements [Roster.HasParticipants].
func (t *table) hasParticipants(now time.Time) bool {
	for _, m := range t.foreign {
		if m.Until.IsZero() {
			return true
		}
	}

	return slices.ContainsFunc(t.peers, func(p *peerState) bool {
		takesPart := !p.From.IsZero() || p.Aside != NoFault
		return takesPart && !p.hasDeparted(now)
	})
}

// A validity describes how long a result that was derived from the entries remains correct.
type validity struct {
	changes int       // the change count at which the result was computed
	until   time.Time // when the result expires; zero: never
}

// isValid reports whether the entries are unchanged and the result has not expired.
func (v *validity) isValid(changes int, now time.Time) bool {
	return v.changes == changes && (v.until.IsZero() || now.Before(v.until))
}
