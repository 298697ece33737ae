package report

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// outagePollInterval is how often nodes tell each other which of their targets are
	// down. Where looking through all targets takes long, it is done less often.
	outagePollInterval = 15 * time.Second

	// outageRetention is how long the outage of another node's target is remembered
	// without hearing of it again: long enough for its next owner to scrape it.
	outageRetention = 10 * time.Minute

	// maxOutages is how many of them a node tells of. Of more, those that have
	// lasted longest.
	maxOutages = 10_000

	// maxStartLookups is how many outages get an exact beginning at once. That of others
	// is the scrape with which they were found.
	maxStartLookups = 1000
)

// An Outage is a target whose scrapes fail. Nodes tell each other of them, so
// that the next owner of a target knows since when it is down.
type Outage struct {
	Component string    `json:"c"`
	Key       owner.Key `json:"k,string"`
	Since     time.Time `json:"s"`           // the first scrape that failed
	At        time.Time `json:"a"`           // the last one
	Err       string    `json:"e,omitempty"` // its error
	updatedAt time.Time // when this node knew of it last
}

// outageTracker remembers which targets are down: this node's, and those of others
// that it may take over. Any number of goroutines may use it.
type outageTracker struct {
	mu         sync.Mutex
	known      map[rowKey]Outage
	unresolved []rowKey // of known, those whose beginning is to be looked up
	own        []Outage // of targets that are shared out, as they were counted last
}

// updateTargetLocked returns the outage of a target that this node owns; false if the
// target is up. What another node saw later than this one counts. It needs mu.
func (o *outageTracker) updateTargetLocked(t *status.Target, now time.Time) (Outage, bool) {
	key := rowKey{component: t.Component, key: t.Key}
	known, ok := o.known[key]
	switch {
	case ok && known.At.After(t.At):
		return known, true
	case t.Health != status.Down:
		if ok {
			delete(o.known, key)
		}
		return Outage{}, false
	case !ok:
		known = Outage{Component: t.Component, Key: t.Key, Since: t.At}
		if len(o.unresolved) < maxStartLookups {
			o.unresolved = append(o.unresolved, key)
		}
	}
	known.At, known.Err, known.updatedAt = t.At, t.Err, now
	if o.known == nil {
		o.known = map[rowKey]Outage{}
	}
	o.known[key] = known
	return known, true
}

// updateOwned returns how many targets of a node are down, and keeps them for the
// other nodes.
func (o *outageTracker) updateOwned(owned []*status.Target, now time.Time) (down int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.own = nil
	for _, t := range owned {
		if t.Health != status.Down && len(o.known) == 0 {
			continue
		}
		if out, isDown := o.updateTargetLocked(t, now); isDown {
			down++
			if t.Clustered {
				o.own = append(o.own, out)
			}
		}
	}
	if len(o.own) > maxOutages {
		slices.SortFunc(o.own, func(a, b Outage) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key)) })
		o.own = o.own[:maxOutages]
	}
	return down
}

// resolveStartTimes looks up since when the targets are down that were found to be so: some of
// their scrapes may have failed before anybody looked.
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

// firstFailure returns when the first of the scrapes began that have failed since
// the last that did not; zero if the last one did not fail.
func firstFailure(scrapes []status.Scrape) (since time.Time) {
	for _, s := range slices.Backward(scrapes) {
		if s.Err == "" {
			break
		}
		since = s.At
	}
	return since
}

// mergePeerOutages takes in what other nodes say, and forgets what nobody has said for long.
func (o *outageTracker) mergePeerOutages(lists [][]Outage, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known == nil {
		o.known = map[rowKey]Outage{}
	}
	for _, list := range lists {
		for _, out := range list {
			key := rowKey{component: out.Component, key: out.Key}
			if known, ok := o.known[key]; !ok || out.At.After(known.At) {
				out.updatedAt = now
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

// listOwned returns the outages of this node's targets that are shared out.
func (o *outageTracker) listOwned() []Outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return nonNil(slices.Clone(o.own))
}

// isEmpty reports whether list would return no outage.
func (o *outageTracker) isEmpty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.own) == 0
}

// shareOutages keeps the outages current and requests those of peers, until ctx is done.
func (r *Reporter) shareOutages(ctx context.Context) {
	var handover handoverState
	period := outagePollInterval
	due := time.After(untilNext(r.cfg.Now(), period))
	for {
		_, changed := r.cfg.View.Get()
		r.maybeRequestHandover(ctx, &handover, period)
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-due:
		}
		start := time.Now()
		r.dropInventories(r.cfg.Now())
		r.loadSummary()
		// A little sooner than answers become too old: see paced.
		period = max(outagePollInterval, (throttleFactor-10)*time.Since(start).Round(time.Second))
		peers, _ := r.listWatched()
		if len(peers) > 0 {
			r.pollOutages(ctx, peers)
		}
		due = time.After(untilNext(r.cfg.Now(), period))
	}
}
