package roster

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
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
	// A change must reach all peers within the lead, despite lost messages. Joins and leaves take that long.
	c.Lead = cmp.Or(c.Lead, 5*time.Second)

	// Without this limit, one unresponsive peer would prevent a join.
	c.Measure = cmp.Or(c.Measure, 3*time.Second)

	// A change is sent several times before a missing acknowledgement postpones it: see isImminent.
	c.Resend = cmp.Or(c.Resend, 500*time.Millisecond)

	// With a round of probes, this must stay below the 5 s that a crash may cost a target beyond its interval.
	// A much shorter silence would make briefly paused nodes suspect.
	c.Silence = cmp.Or(c.Silence, 2500*time.Millisecond)

	// Departed members determine the owners of past slots, which new owners need in order to catch up.
	c.Retain = cmp.Or(c.Retain, time.Minute)

	// A skew shortens the time that peers have to receive a change, so it must be well below the lead.
	c.MaxSkew = cmp.Or(c.MaxSkew, time.Second)
	return c
}

// A Roster is one node's state of the cluster. Create one with New. The argument now of its methods
// is the time of the wall clock.
type Roster struct {
	cfg *Config

	// Each part depends only on parts above it.
	table       *table
	contact     *contactLog
	ticks       *tickLog
	outbox      *outbox
	watch       *watchList
	deaths      *deathLog
	detector    *detector
	lifecycle   lifecycle
	lender      lender
	digests     digestSync
	transitions transitionCounter

	inquiry    inquiry
	slowPeerAt time.Time // when a peer last seemed to be paused too

	checksum    uint64 // of this node's pulses
	falseDeaths int    // refuted so far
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
	r := &Roster{cfg: &cfg, table: newTable(&cfg), contact: &contactLog{}, ticks: &tickLog{}}
	r.outbox = &outbox{cfg: r.cfg, table: r.table}
	r.watch = &watchList{cfg: r.cfg, table: r.table, contact: r.contact, ticks: r.ticks}
	r.deaths = &deathLog{cfg: r.cfg, table: r.table, outbox: r.outbox}

	r.detector = &detector{
		cfg:     r.cfg,
		table:   r.table,
		outbox:  r.outbox,
		watch:   r.watch,
		deaths:  r.deaths,
		contact: r.contact,
		ticks:   r.ticks,
	}
	r.lifecycle = lifecycle{cfg: r.cfg, table: r.table, outbox: r.outbox, contact: r.contact}
	r.lender = lender{cfg: r.cfg, table: r.table, outbox: r.outbox}
	r.digests = digestSync{table: r.table, outbox: r.outbox, deaths: r.deaths, ticks: r.ticks}
	return r
}

// Self returns this node's own entry.
func (r *Roster) Self() Entry { return r.table.self }

// Stage returns the stage of this node.
func (r *Roster) Stage() Stage { return r.lifecycle.stage }

// Changes returns a counter that increases whenever the View may have changed.
func (r *Roster) Changes() int { return r.table.changes }

// Counts returns the events until now.
func (r *Roster) Counts(now time.Time) Counts {
	return Counts{
		Transitions:  r.transitions.total,
		Deaths:       r.deaths.total,
		FalseDeaths:  r.falseDeaths,
		Postponed:    r.lifecycle.postponements,
		Disagreement: r.digests.exchanges,
		Fenced:       r.lifecycle.totalFenced(now),
	}
}

// Entries returns all entries: this node's first, the others sorted by name and instance.
func (r *Roster) Entries() []Entry {
	list := make([]Entry, 0, len(r.table.peers)+1)
	list = append(list, r.table.self)
	for _, p := range r.table.peers {
		list = append(list, p.Entry)
	}
	return list
}

// FindLastDeath returns the latest DownAt of the retained entries, or the zero time.
func (r *Roster) FindLastDeath() (last time.Time) {
	for _, p := range r.table.peers {
		if p.Down {
			last = maxTime(last, p.DownAt)
		}
	}
	return last
}

// Living returns the entries of the peers that have not departed, sorted by name.
func (r *Roster) Living(now time.Time) []Entry {
	list := make([]Entry, 0, len(r.table.peers))
	for _, p := range r.table.peers {
		if !p.hasDeparted(now) {
			list = append(list, p.Entry)
		}
	}
	return list
}

// View returns the current assignment of slots to nodes.
func (r *Roster) View() owner.View { return r.table.currentView() }

// Members returns the members of the View. Of two incarnations that claim the same name, only the
// first is included.
func (r *Roster) Members() []owner.Member { return r.table.listMembers() }

// AddrOf returns the address of an incarnation, or "" if it is unknown or was found dead.
func (r *Roster) AddrOf(name string, instance Instance) string {
	if p := r.table.peers.findPeer(name, instance); p != nil && !p.Down {
		return p.Addr
	}
	return ""
}

// LivingNames returns the names of the entries of Living.
func (r *Roster) LivingNames(now time.Time) []string {
	names := make([]string, 0, len(r.table.peers))
	for _, p := range r.table.peers {
		if !p.hasDeparted(now) {
			names = append(names, p.Name)
		}
	}
	return names
}

// LivingAddr returns the address of the peer with a name that has not departed, or "".
func (r *Roster) LivingAddr(now time.Time, name string) string {
	for _, p := range r.table.peers.listNamed(name) {
		if !p.hasDeparted(now) {
			return p.Addr
		}
	}
	return ""
}

// Named returns the entries of the peers with a name, the oldest first.
func (r *Roster) Named(name string) (entries []Entry) {
	for _, p := range r.table.peers.listNamed(name) {
		entries = append(entries, p.Entry)
	}
	return entries
}

// Ended reports whether an incarnation is known to have departed, so that its name is free.
func (r *Roster) Ended(now time.Time, name string, instance Instance) bool {
	p := r.table.peers.findPeer(name, instance)
	return p != nil && p.hasDeparted(now)
}

// HasParticipants reports whether another node serves, has announced that it will, or stands
// aside and returns when it is needed.
func (r *Roster) HasParticipants(now time.Time) bool { return r.table.hasParticipants(now) }

// Hears reports whether the lifeline to an incarnation is intact, so that no probe is needed.
func (r *Roster) Hears(now time.Time, name string, instance Instance) bool {
	p := r.table.peers.findPeer(name, instance)
	return p != nil && !p.Down && p.hasLifeline(now, r.ticks.stretch(now, r.cfg.Silence/2))
}

// IsLarge reports whether the cluster had more than 16 nodes at the last Tick.
func (r *Roster) IsLarge() bool { return r.watch.isLarge() }

// Watched returns the peers to which this node must keep a lifeline, sorted by name.
func (r *Roster) Watched() []Entry {
	list := make([]Entry, 0, len(r.watch.watched))
	for _, p := range r.watch.watched {
		list = append(list, p.Entry)
	}
	return list
}

// Watches reports whether Watched would return these processes at these addresses.
func (r *Roster) Watches(entries []Entry) bool {
	if len(entries) != len(r.watch.watched) {
		return false
	}

	for i, p := range r.watch.watched {
		if p.Instance != entries[i].Instance || p.Addr != entries[i].Addr {
			return false
		}
	}
	return true
}
