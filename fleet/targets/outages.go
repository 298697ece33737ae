package targets

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// outagePollInterval is how often nodes exchange their failing targets. The interval grows if a
	// scan of all targets is slow.
	outagePollInterval = 15 * time.Second

	// outageRetention is how long an outage is kept without an update. It is long enough for the
	// next owner to scrape the target.
	outageRetention = 10 * time.Minute

	// orphanRetention is how long the outage of another node's target is kept if no node lists it,
	// and the peer that did no longer responds. By then the next owner lists it, if it lasts.
	orphanRetention = 2 * outagePollInterval

	// maxOutages limits the outages that a node reports. The oldest ones have priority.
	maxOutages = 10_000

	// maxStartLookups limits the new outages whose exact start is looked up in one pass. The others
	// start with the scrape that revealed them.
	maxStartLookups = 1000
)

// An outage is a target whose scrapes fail. Nodes exchange outages, so that the next owner of a
// target can report how long it has been down.
type outage struct {
	Component string    `json:"c"`
	Key       owner.Key `json:"k,string"`
	Job       string    `json:"j,omitempty"`
	Since     time.Time `json:"s"`           // the first scrape that failed
	At        time.Time `json:"a"`           // the latest scrape that failed
	Err       string    `json:"e,omitempty"` // its error
	Cause     string    `json:"u,omitempty"` // as in status.Target

	CauseSince time.Time `json:"v,omitzero"` // when Cause last changed; zero: never

	updatedAt time.Time // when this node last observed or received it
	source    string    // the peer from which it was last received; empty: this node has observed it
	isInGrace bool      // see fleet.DownGroup; only addFailing sets it, in its copy
}

// An outageTracker records the failing targets of this node, and of peers from which it may take
// them over. It is safe for concurrent use.
type outageTracker struct {
	mu         sync.Mutex
	known      map[rowKey]outage
	unresolved []rowKey        // keys of known whose exact start is still to be looked up
	own        []outage        // outages of clustered targets at the last updateOwned
	failing    map[rowKey]bool // all owned targets that were down then
	down       []outage        // of failing; immutable

	// superseded has the start of each failed scrape of this node whose next slot was another node's.
	// The View does not keep former owners for long enough to tell. The map is immutable.
	superseded map[rowKey]time.Time

	recoveredAt map[rowKey]time.Time // the latest known recovery of each target
	unannounced []poll.Recovery      // observed here, and not yet sent to peers
	updated     chan struct{}        // receives a value after updateOwned
}

func newOutageTracker() *outageTracker { return &outageTracker{updated: make(chan struct{}, 1)} }

// updateTargetLocked updates and returns the outage of an owned target, or false if the target is
// not down. A more recent observation by a peer takes precedence. The caller must hold mu.
func (o *outageTracker) updateTargetLocked(t *status.Target, now time.Time) (outage, bool) {
	key := rowKey{component: t.Component, key: t.Key}
	known, ok := o.known[key]
	switch {
	case ok && known.At.After(t.At):
		return known, true
	case t.Health != status.Down:
		if ok {
			delete(o.known, key)
		}
		return outage{}, false
	case !ok:
		known = outage{Component: t.Component, Key: t.Key, Since: t.At}
		if len(o.unresolved) < maxStartLookups {
			o.unresolved = append(o.unresolved, key)
		}
	}

	if known.Cause != "" && known.Cause != t.Cause && condition.FindReason(known.Cause) != condition.FindReason(t.Cause) {
		known.CauseSince = t.At
	}

	known.Job = NameJob(t)
	known.At = t.At
	known.Err = t.Err
	known.Cause = t.Cause
	known.updatedAt = now
	known.source = ""

	if o.known == nil {
		o.known = map[rowKey]outage{}
	}
	o.known[key] = known
	return known, true
}

// updateOwned records the outages of the owned targets for peers to request, and returns their
// number. Peers also get the moved outages, because an outage that is not listed has ended.
func (o *outageTracker) updateOwned(scan *outageScan) int {
	o.mu.Lock()
	defer o.mu.Unlock()

	var down []outage
	o.own = scan.moved
	o.superseded = scan.superseded
	o.failing = map[rowKey]bool{}
	for _, t := range scan.suspects {
		if t.Health != status.Down && len(o.known) == 0 {
			continue
		}
		if out, isDown := o.updateTargetLocked(t, scan.now); isDown {
			down = append(down, out)
			o.failing[rowKey{component: t.Component, key: t.Key}] = true
			if t.Clustered {
				o.own = append(o.own, out)
			}
		}
	}

	if len(o.own) > maxOutages {
		slices.SortFunc(o.own, func(a, b outage) int {
			return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key))
		})
		o.own = o.own[:maxOutages]
	}
	o.down = down

	syncs.Notify(o.updated)
	return len(down)
}

// resolveStartTimes looks up the first failed scrape of each new outage. Several scrapes may have
// failed before the outage was detected.
func (o *outageTracker) resolveStartTimes(scrapes func(component string, key owner.Key) []status.Scrape) {
	o.mu.Lock()
	unresolved := o.unresolved
	o.unresolved = nil
	o.mu.Unlock()

	for _, key := range unresolved {
		since := firstFailure(scrapes(key.component, key.key))

		o.mu.Lock()
		if known, ok := o.known[key]; ok && !since.IsZero() && since.Before(known.Since) {
			known.Since = since
			o.known[key] = known
		}
		o.mu.Unlock()
	}
}

// firstFailure returns the start of the first failed scrape after the last successful one, or zero
// if the last scrape succeeded.
func firstFailure(scrapes []status.Scrape) (since time.Time) {
	for _, s := range slices.Backward(scrapes) {
		if s.Err == "" {
			break
		}
		since = s.At
	}
	return since
}

// mergePeerOutages merges the outages of peers and expires old ones.
func (o *outageTracker) mergePeerOutages(lists []poll.Response[[]outage], now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.known == nil {
		o.known = map[rowKey]outage{}
	}
	for _, list := range lists {
		for _, out := range list.Value {
			key := rowKey{component: out.Component, key: out.Key}
			if o.recoveredAt[key].After(out.At) {
				continue
			}
			if known, ok := o.known[key]; !ok || out.At.After(known.At) {
				out.updatedAt = now
				out.source = list.Node
				o.known[key] = out
			}
		}
	}

	for key, out := range o.known {
		if now.Sub(out.updatedAt) > outageRetention {
			delete(o.known, key)
		}
	}
}

// forgetRecovered removes the outages that peers no longer list, unless this node observes them
// itself. Otherwise they would count again when this node takes over the targets.
func (o *outageTracker) forgetRecovered(lists []poll.Response[[]outage], now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	hasResponded := map[string]bool{}
	isListed := map[rowKey]bool{}
	for _, list := range lists {
		hasResponded[list.Node] = true
		for _, out := range list.Value {
			isListed[rowKey{component: out.Component, key: out.Key}] = true
		}
	}

	maps.DeleteFunc(o.known, func(key rowKey, out outage) bool {
		isOrphaned := out.source == "" || now.Sub(out.updatedAt) > orphanRetention
		isOver := hasResponded[out.source] || (isOrphaned && !o.failing[key])
		return isOver && !isListed[key]
	})
}

// hasForeignOutages reports whether any known outage was received from a peer, or may have
// continued there.
func (o *outageTracker) hasForeignOutages() bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, out := range o.known {
		if out.source != "" {
			return true
		}
	}
	return len(o.superseded) > 0
}

// findOldestStart returns the start of the oldest outage of an owned target, or zero.
func (o *outageTracker) findOldestStart() (since time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for key := range o.failing {
		since = fleet.ChooseEarlier(since, o.known[key].Since)
	}
	return since
}

// listOwned returns the outages of the clustered targets that this node owns.
func (o *outageTracker) listOwned() []outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return fleet.NonNil(slices.Clone(o.own))
}

// isEmpty reports whether listOwned would return no outage.
func (o *outageTracker) isEmpty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.own) == 0
}

// snapshot returns a copy of what is known about outages.
func (o *outageTracker) snapshot() outageSnapshot {
	o.mu.Lock()
	defer o.mu.Unlock()
	return outageSnapshot{known: maps.Clone(o.known), recoveredAt: maps.Clone(o.recoveredAt), superseded: o.superseded}
}

// correctStartTimes corrects the start of outages that this node found before the handover arrived.
func (o *outageTracker) correctStartTimes(lists [][]outage) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, list := range lists {
		for _, out := range list {
			key := rowKey{component: out.Component, key: out.Key}
			if known, ok := o.known[key]; ok && out.Since.Before(known.Since) {
				known.Since = out.Since
				o.known[key] = known
			}
		}
	}
}
