package member

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A clusterState guards the roster and the ckit states, and publishes the values that are read
// without a lock. It sends no messages and is safe for concurrent use.
type clusterState struct {
	cfg      *Config
	counters *counters
	self     roster.Instance
	updated  chan struct{} // capacity 1; signals that the roster may have actions

	isGossipOpen bool // clients without credentials can write to the gossip

	view      *cell.Cell[owner.View]
	watched   *cell.Cell[[]roster.Entry]   // peers to keep a lifeline to
	metadata  atomic.Pointer[[]byte]       // this node's entry for the gossip
	pulse     atomic.Pointer[roster.Pulse] // currentPulse replaces its Clock
	lastDeath atomic.Int64                 // see Node.LastDeath; Unix ms

	mu          sync.Mutex // guards the fields below
	roster      *roster.Roster
	usedAt      time.Time // of the latest withRoster
	states      *alloystate.States
	members     map[string]gossipMember // the other members of the gossip, by name
	gossiped    string                  // the metadata that memberlist has accepted
	changes     int                     // of the roster, when view was published
	hasMerged   bool                    // a message with entries has arrived since the last tick
	isReady     bool                    // the node can serve and is not leaving
	hasSearched bool                    // the first search for peers has finished
	joinError   string                  // why the expected peers were not found, or ""
	secretError error                   // why the file with the secrets is not applied
}

// newClusterState returns the state of a cluster of one, and the node's initial ckit statement.
// With needsSearch, the node does not join before recordSearch is called.
func newClusterState(cfg *Config, c *counters, needsSearch bool) (s *clusterState, initial alloystate.Statement) {
	s = &clusterState{
		cfg:         cfg,
		counters:    c,
		self:        roster.NewInstance(time.Now(), uint16(rand.Uint32())),
		updated:     make(chan struct{}, 1),
		view:        cell.New(owner.View{}),
		watched:     cell.New[[]roster.Entry](nil),
		members:     map[string]gossipMember{},
		hasSearched: !needsSearch,
	}

	s.roster = roster.New(roster.Config{
		Name:     cfg.Name,
		Addr:     cfg.Advertise.String(),
		Instance: s.self,
		Version:  cfg.Version,
		Zone:     cfg.Zone,
		Host:     cfg.Host,
		Quorum:   cfg.Quorum,
		Features: roster.NewFeatures(cfg.Locality),
	})
	s.states, initial = alloystate.NewStates(cfg.Name)

	s.publishLocked(time.Now().Round(0))
	return s, initial
}

// withRoster calls f with mu held. Any resulting actions wait for the next tick.
//
// now has a monotonic reading, so a step of the wall clock does not change the age of a local
// observation. Times in entries have none, and are compared by the wall clock.
func (s *clusterState) withRoster(f func(r *roster.Roster, now time.Time)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := time.Now()

	// The step is recorded before f runs, so that no decision uses the skews of the old clock.
	if schedule.MeasureStep(s.usedAt, now).Abs() > skewWarning {
		s.roster.RecordClockStep(now)
	}
	s.usedAt = now

	f(s.roster, now)
}

// update calls f with mu held, and wakes the main loop to perform the resulting actions.
func (s *clusterState) update(f func(r *roster.Roster, now time.Time)) {
	s.withRoster(f)
	syncs.Notify(s.updated)
}

// A tickResult is the output of one tick of the roster.
type tickResult struct {
	at      time.Time // its start, so that the next tick detects a pause during this one
	actions []roster.Action
	deaths  []roster.Death
	stage   roster.Stage
	rival   string    // see roster.Roster.Rival
	until   time.Time // this node's announced end, or zero

	isFenced     bool // the node has withdrawn after a pause, without asking its peers
	isStarved    bool
	mayServe     bool          // see roster.Roster.Permit
	ignoredPause time.Duration // likewise
}

// tickRoster advances the roster and publishes its state.
func (s *clusterState) tickRoster(live *liveness) (result tickResult) {
	s.withRoster(func(r *roster.Roster, now time.Time) {
		isFenced := false
		if live.loop.Lapsed(now) {
			isFenced = r.Resume(now, live.lease.Served())
		}

		s.hasMerged = false
		r.Tick(now)
		result = tickResult{
			at:        now,
			actions:   r.Take(),
			deaths:    r.Deaths(),
			stage:     r.Stage(),
			rival:     r.Rival(),
			until:     r.Self().Until,
			isFenced:  isFenced,
			isStarved: r.IsStarved(now),
		}
		result.mayServe, result.ignoredPause = r.Permit(now)

		s.publishLocked(now)
	})
	return result
}

// mergeEntries applies a Send or Sync message and returns the entries for the response.
func (s *clusterState) mergeEntries(msg roster.Message) (entries []roster.Entry) {
	s.update(func(r *roster.Roster, now time.Time) {
		r.Heard(now, msg.Sender, msg.Instance)
		r.Learn(now, msg.Entries...)

		if msg.Kind == roster.Sync {
			entries = r.Entries()
		} else {
			entries = []roster.Entry{r.Self()}
		}

		// In a large cluster, the next tick builds one View for many messages. The digest covers all
		// entries too, so only the first of these messages updates it. Digests differ anyway while
		// several nodes change.
		switch {
		case !r.IsLarge():
			s.publishLocked(now)
		case !s.hasMerged:
			s.publishPulseLocked(now)
		}
		s.hasMerged = true
	})
	return entries
}

// publishLocked publishes the roster's View, pulse, metadata and watched peers. The caller must
// hold mu.
func (s *clusterState) publishLocked(now time.Time) {
	s.publishPulseLocked(now)

	if c := s.roster.Changes(); c != s.changes || s.metadata.Load() == nil {
		begin := time.Now()
		s.changes = c
		metadata := roster.EncodeMetadata(s.roster.Self())
		s.metadata.Store(&metadata)
		s.lastDeath.Store(max(s.lastDeath.Load(), s.roster.FindLastDeath().UnixMilli()))
		s.view.Set(s.roster.View())
		s.counters.publishing.Observe(time.Since(begin).Seconds())
	}

	if !s.roster.Watches(s.watched.Load()) {
		s.watched.Set(s.roster.Watched())
	}
}

// publishPulseLocked updates the result of currentPulse. The caller must hold mu.
func (s *clusterState) publishPulseLocked(now time.Time) { s.pulse.Store(new(s.roster.Pulse(now))) }

// currentPulse returns the published pulse with the current time.
func (s *clusterState) currentPulse() roster.Pulse {
	p := *s.pulse.Load()
	p.Clock = time.Now().Round(0)
	return p
}

// markReady implements [Node.Ready].
func (s *clusterState) markReady() {
	s.update(func(_ *roster.Roster, now time.Time) {
		s.isReady = true
		s.tryReadyLocked(now)
	})
}

// recordSearch records that a search for peers has finished, and the reason if it failed.
func (s *clusterState) recordSearch(reason error) {
	s.update(func(_ *roster.Roster, now time.Time) {
		s.hasSearched = true
		s.joinError = ""
		if reason != nil {
			s.joinError = reason.Error()
		}
		s.tryReadyLocked(now)
	})
}

// tryReadyLocked makes the roster join if this node is ready and has searched for peers. The caller
// must hold mu.
func (s *clusterState) tryReadyLocked(now time.Time) {
	// Before the search the roster has no participants, so the node would serve all targets at once.
	if s.isReady && s.hasSearched {
		s.roster.Ready(now)
	}
}

// startLeaving announces this node's end, and prevents a pending search from making it join.
func (s *clusterState) startLeaving() {
	s.update(func(r *roster.Roster, now time.Time) {
		s.isReady = false
		r.Leave(now)
	})
}

// recordRequest records that a peer has connected to this node.
func (s *clusterState) recordRequest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.roster.RecordRequest(time.Now())
}

// currentStage implements [Node.Stage].
func (s *clusterState) currentStage() roster.Stage {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Stage()
}

// listEntries implements [Node.Entries].
func (s *clusterState) listEntries() []roster.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Entries()
}

// previewView implements [Node.Preview].
func (s *clusterState) previewView() (owner.View, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Preview(time.Now().Round(0)), s.hasSearched
}

// listLiving returns the entries of the peers that have not departed.
func (s *clusterState) listLiving() []roster.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.Living(time.Now().Round(0))
}

// isLarge reports whether the cluster has more than 16 nodes.
func (s *clusterState) isLarge() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.IsLarge()
}

// hasPeers reports whether any other node is alive.
func (s *clusterState) hasPeers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hasPeersLocked(time.Now().Round(0))
}

func (s *clusterState) hasPeersLocked(now time.Time) bool {
	return len(s.roster.Living(now)) > 0 || s.hasForeignLocked()
}

// isMissingPeersLocked reports whether the last search for peers has failed and this node still has
// none. The caller must hold mu.
func (s *clusterState) isMissingPeersLocked(now time.Time) bool {
	return s.joinError != "" && !s.hasPeersLocked(now)
}

// needsCluster reports whether this node is still starting and has found no participant.
func (s *clusterState) needsCluster() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.hasSearched && !s.roster.HasParticipants(time.Now().Round(0))
}

// livingAddr returns the address of a peer that has not departed, or "".
func (s *clusterState) livingAddr(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.roster.LivingAddr(time.Now().Round(0), name)
}

// addrOf returns the address for messages to a node, or "". It prefers the incarnation that has not
// left, and otherwise uses the latest one that has.
func (s *clusterState) addrOf(name string) string {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	var addr string

	// A node that has left still runs for a while, and exchanges handover messages with the new owners.
	for _, e := range s.roster.Named(name) {
		if e.Down {
			continue
		}
		addr = e.Addr
		if e.Until.IsZero() || now.Before(e.Until) {
			break
		}
	}
	return addr
}
