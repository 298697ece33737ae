package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Config describes the local node and the timings of a Roster. Zero durations select the defaults.
type Config struct {
	Name     string
	Addr     string
	Instance Instance
	Version  string
	Zone     string
	Host     string
	Config   uint64
	Features Features

	Lead    time.Duration // between an announcement and its effective time; 5 s
	Measure time.Duration // how long a join waits until every peer's clock is known; 3 s
	Resend  time.Duration // between two deliveries of an unacknowledged change; 500 ms
	Silence time.Duration // after which a watched peer becomes suspect; 2.5 s
	Retain  time.Duration // how long departed incarnations stay in the View; 1 min
	MaxSkew time.Duration // from the median clock; beyond it the node does not serve; 1 s
	Quorum  owner.Quorum
}

// withDefaults returns c with its zero durations filled in.
func (c Config) withDefaults() Config {
	c.Lead = cmp.Or(c.Lead, 5*time.Second)
	c.Measure = cmp.Or(c.Measure, 3*time.Second)
	c.Resend = cmp.Or(c.Resend, 500*time.Millisecond)
	c.Silence = cmp.Or(c.Silence, 2500*time.Millisecond)
	c.Retain = cmp.Or(c.Retain, time.Minute)
	c.MaxSkew = cmp.Or(c.MaxSkew, time.Second)
	return c
}

// A Stage is the state of this node's participation in the cluster.
type Stage uint8

// Stages of a node.
const (
	Viewing       Stage = iota // follows the cluster without serving
	Joining                    // has announced From, which is still ahead
	Serving                    // between From and Until
	Leaving                    // has announced Until, which is still ahead
	Left                       // Until has passed
	Fenced                     // withdrew at once; joins again when it may
	Displaced                  // another process has this node's name; waits for its end
	SteppingAside              // has announced the end of its window, which is still ahead
	Aside                      // does not serve because of a Fault, but stays a member
)

// String returns the name of the stage.
func (s Stage) String() string {
	return [...]string{"viewing", "joining", "serving", "leaving", "left", "fenced", "displaced", "stepping-aside", "aside"}[s]
}

// MarshalText returns the name: JSON would show the number.
func (s Stage) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Limits on the number of entries that peers can add.
const (
	maxPeers     = 10_000
	maxNamesakes = 100 // incarnations of one node; a node in a crash loop has many
)

// A Roster is one node's knowledge of the cluster. Make one with New; every
// method takes the wall clock's time.
type Roster struct {
	cfg         Config
	stage       Stage
	readyAt     time.Time // since when it can and wants to serve; zero: it does not
	isPostponed bool      // the announced date was moved once
	rejectedAt  time.Time // when somebody last said that our name is taken
	tickedAt    time.Time // when Tick was last called
	lateAt      time.Time // when a Tick was last late
	fencedAt    time.Time // since when it is fenced and does not serve again; zero: it is not
	agreedAt    time.Time // when no digest was known to differ; zero: never yet

	unreported []*peerState // peers that this node found dead and has yet to report
	reportedAt time.Time    // when deaths were last reported in a batch

	successors []*peerState // by hash, in a large cluster
	silencedAt time.Time    // when they were last all silent

	contact     contactLog
	isReturning bool // the node joins, or is about to, after standing aside

	wantsSharing bool   // the configuration shares discovery
	checksum     uint64 // of this node's pulses

	self        Entry
	peers       []*peerState            // of everybody else, by name, then instance
	tombstones  []tombstone             // of those that View has forgotten, the oldest first
	foreign     map[string]owner.Member // participants without our metadata, by name
	actions     []Action
	deaths      []Death
	counts      Counts
	counted     validity     // that are to be counted
	expiredAt   time.Time    // when what departed was last dropped
	selection   validity     // when whom to watch was last decided
	watched     []*peerState // that are to be watched, by name
	changes     int          // times that something which View answers from has changed
	view        owner.View
	viewChanges int // changes when view was made
	digest      cachedDigest
}

// A peerState is the entry of another incarnation, with this node's own observations of it.
type peerState struct {
	Entry
	hash         uint64    // of Name; the position in the watch order
	diedAt       time.Time // when its latest death became known here; zero: never
	discoveredAt time.Time // when its entry first arrived
	seenAt       time.Time // the last proof of life, by the local clock
	lastClock    time.Time // the same by its own clock; it has processed the slots until then
	watchedSince time.Time // zero: this node keeps no lifeline to it
	ackedSeq     uint32    // the latest Seq of this node that it has acknowledged
	sentAt       time.Time // when this node's entry was last sent to it

	isProbed bool // the current wide watch has added it

	pulsedAt time.Time // of the last pulse on its lifeline
	checksum uint64    // in that pulse

	suspicion    suspicion
	skew         time.Duration // its clock minus the local clock
	rtt          time.Duration // of the request that measured skew
	measuredAt   time.Time     // when skew was measured; zero: never
	differsSince time.Time     // since when its digest differs from the local one; zero: they are equal
	syncedAt     time.Time     // when a differing digest last caused an exchange of entries
}

// A suspicion tracks the indirect probes of a peer that may be dead.
type suspicion struct {
	since     time.Time // zero: the peer is not suspected
	probedAt  time.Time // the start of the latest round; zero: none yet
	reachedAt time.Time // when a witness last reached the peer
	witnesses int       // in this round
	failures  int       // witnesses in this round that did not reach the peer
	isRetry   bool      // the previous round failed after a long series of successes
}

// Counts are events since the start, for metrics.
type Counts struct {
	Transitions  int           // changes of any node that took effect
	Deaths       int           // incarnations found dead
	FalseDeaths  int           // times that this node was wrongly found dead
	Postponed    int           // changes that were postponed for a peer
	Disagreement int           // times that a digest differed for over a second
	Fenced       time.Duration // between withdrawing at once and serving again
}

// New returns a roster without peers.
func New(cfg Config) *Roster {
	cfg = cfg.withDefaults()
	return &Roster{
		cfg: cfg,
		self: Entry{
			Name: cfg.Name, Addr: cfg.Addr, Instance: cfg.Instance, Seq: 1,
			Version: cfg.Version, Zone: cfg.Zone, Config: cfg.Config, Loans: Loans{Seq: 1}, Features: cfg.Features,
			Host: owner.HostKey(cfg.Host),
		},
		foreign:     map[string]owner.Member{},
		viewChanges: -1,
	}
}

// Self returns this node's own entry.
func (r *Roster) Self() Entry { return r.self }

// Stage returns the stage of this node.
func (r *Roster) Stage() Stage { return r.stage }

// Changes returns a counter that increases whenever the View may have changed.
func (r *Roster) Changes() int { return r.changes }

// Counts returns the events until now.
func (r *Roster) Counts(now time.Time) Counts {
	c := r.counts
	if !r.fencedAt.IsZero() {
		c.Fenced += max(now.Sub(r.fencedAt), 0)
	}
	return c
}

// Entries returns all entries: this node's first, the others sorted by name and instance.
func (r *Roster) Entries() []Entry {
	list := make([]Entry, 0, len(r.peers)+1)
	list = append(list, r.self)
	for _, l := range r.peers {
		list = append(list, l.Entry)
	}
	return list
}

// Living returns the entries of the peers that have not departed, sorted by name.
func (r *Roster) Living(now time.Time) []Entry {
	list := make([]Entry, 0, len(r.peers))
	for _, l := range r.peers {
		if !l.hasDeparted(now) {
			list = append(list, l.Entry)
		}
	}
	return list
}

// View returns the current assignment of slots to nodes.
func (r *Roster) View() owner.View {
	if r.viewChanges != r.changes {
		r.view, r.viewChanges = r.view.With(r.Members()...).WithLoans(r.Loans()).WithQuorum(r.cfg.Quorum), r.changes
	}
	return r.view
}

// Members returns the members of the View. Of two incarnations that claim the same name, only the
// first is included.
func (r *Roster) Members() []owner.Member {
	members := make([]owner.Member, 0, len(r.peers)+len(r.foreign)+1)
	if r.stage != Displaced && !r.isOutranked(&r.self) {
		members = r.self.appendWindows(members)
	}
	own := len(members)
	for _, l := range r.peers {
		if !r.isOutranked(&l.Entry) {
			members = l.appendWindows(members)
		}
	}
	for i := range members[own:] {
		members[own+i].Peer = true
	}
	for _, m := range r.foreign {
		members = append(members, m)
	}
	return members
}

// isOutranked reports whether e claims a name for which another incarnation has priority.
func (r *Roster) isOutranked(e *Entry) bool {
	if !e.claimsName() {
		return false
	}
	if r.self.Name == e.Name && r.stage != Displaced && &r.self != e && r.self.claimsName() && r.self.hasPriorityOver(e) {
		return true
	}
	return slices.ContainsFunc(r.listNamed(e.Name), func(o *peerState) bool {
		return &o.Entry != e && o.claimsName() && o.hasPriorityOver(e)
	})
}

// findIndex returns the index at which an incarnation is or would be inserted, and whether it is
// there.
func (r *Roster) findIndex(name string, instance Instance) (int, bool) {
	return slices.BinarySearchFunc(r.peers, instance, func(l *peerState, instance Instance) int {
		return cmp.Or(cmp.Compare(l.Name, name), cmp.Compare(l.Instance, instance))
	})
}

// findPeer returns the state of an incarnation, or nil.
func (r *Roster) findPeer(name string, instance Instance) *peerState {
	if i, ok := r.findIndex(name, instance); ok {
		return r.peers[i]
	}
	return nil
}

// AddrOf returns the address of an incarnation, or "" if it is unknown or was found dead.
func (r *Roster) AddrOf(name string, instance Instance) string {
	if l := r.findPeer(name, instance); l != nil && !l.Down {
		return l.Addr
	}
	return ""
}

// LivingNames returns the names of the entries of Living.
func (r *Roster) LivingNames(now time.Time) []string {
	names := make([]string, 0, len(r.peers))
	for _, l := range r.peers {
		if !l.hasDeparted(now) {
			names = append(names, l.Name)
		}
	}
	return names
}

// LivingAddr returns the address of the peer with a name that has not departed, or "".
func (r *Roster) LivingAddr(now time.Time, name string) string {
	for _, l := range r.listNamed(name) {
		if !l.hasDeparted(now) {
			return l.Addr
		}
	}
	return ""
}

// Named returns the entries of the peers with a name, the oldest first.
func (r *Roster) Named(name string) (entries []Entry) {
	for _, l := range r.listNamed(name) {
		entries = append(entries, l.Entry)
	}
	return entries
}

// Ended reports whether an incarnation is known to have departed, so that its name is free.
func (r *Roster) Ended(now time.Time, name string, instance Instance) bool {
	l := r.findPeer(name, instance)
	return l != nil && l.hasDeparted(now)
}

// listNamed returns the incarnations with a name, the oldest first.
func (r *Roster) listNamed(name string) []*peerState {
	from, _ := r.findIndex(name, 0)
	to := from
	for to < len(r.peers) && r.peers[to].Name == name {
		to++
	}
	return r.peers[from:to]
}

// listAlive returns a new list of the peers that have not departed.
func (r *Roster) listAlive(now time.Time) []*peerState {
	list := make([]*peerState, 0, len(r.peers))
	for _, l := range r.peers {
		if !l.hasDeparted(now) {
			list = append(list, l)
		}
	}
	return list
}

// HasParticipants reports whether another node serves, has announced that it will, or stands
// aside and returns when it is needed.
func (r *Roster) HasParticipants(now time.Time) bool {
	for _, m := range r.foreign {
		if m.Until.IsZero() {
			return true
		}
	}
	return slices.ContainsFunc(r.peers, func(l *peerState) bool { return (!l.From.IsZero() || l.Aside != NoFault) && !l.hasDeparted(now) })
}
