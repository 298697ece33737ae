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
	// downEvery is how often nodes tell each other which of their targets are
	// down. Where looking through all targets takes long, it is done less often.
	downEvery = 15 * time.Second

	// downKept is how long the outage of another node's target is remembered
	// without hearing of it again: long enough for its next owner to scrape it.
	downKept = 10 * time.Minute

	// maxOutages is how many of them a node tells of. Of more, those that have
	// lasted longest.
	maxOutages = 10_000

	// maxDated is how many outages get an exact beginning at once. That of others
	// is the scrape with which they were found.
	maxDated = 1000
)

// An Outage is a target whose scrapes fail. Nodes tell each other of them, so
// that the next owner of a target knows since when it is down.
type Outage struct {
	Component string    `json:"c"`
	Key       owner.Key `json:"k,string"`
	Since     time.Time `json:"s"`           // the first scrape that failed
	At        time.Time `json:"a"`           // the last one
	Err       string    `json:"e,omitempty"` // its error
	heard     time.Time // when this node knew of it last
}

// outages remembers which targets are down: this node's, and those of others
// that it may take over. Any number of goroutines may use it.
type outages struct {
	mu    sync.Mutex
	known map[rowKey]Outage
	fresh []rowKey // of known, those whose beginning is to be looked up
	own   []Outage // of targets that are shared out, as they were counted last
}

// ofLocked returns the outage of a target that this node owns; false if the
// target is up. What another node saw later than this one counts. It needs mu.
func (o *outages) ofLocked(t *status.Target, now time.Time) (Outage, bool) {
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
		if len(o.fresh) < maxDated {
			o.fresh = append(o.fresh, key)
		}
	}
	known.At, known.Err, known.heard = t.At, t.Err, now
	if o.known == nil {
		o.known = map[rowKey]Outage{}
	}
	o.known[key] = known
	return known, true
}

// count returns how many targets of a node are down, and keeps them for the
// other nodes.
func (o *outages) count(owned []*status.Target, now time.Time) (down int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.own = nil
	for _, t := range owned {
		if t.Health != status.Down && len(o.known) == 0 {
			continue
		}
		if out, isDown := o.ofLocked(t, now); isDown {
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

// date looks up since when the targets are down that were found to be so: some of
// their scrapes may have failed before anybody looked.
func (o *outages) date(scrapes func(component string, key owner.Key) []status.Scrape) {
	o.mu.Lock()
	fresh := o.fresh
	o.fresh = nil
	o.mu.Unlock()
	for _, key := range fresh {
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

// hear takes in what other nodes say, and forgets what nobody has said for long.
func (o *outages) hear(lists [][]Outage, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.known == nil {
		o.known = map[rowKey]Outage{}
	}
	for _, list := range lists {
		for _, out := range list {
			key := rowKey{component: out.Component, key: out.Key}
			if known, ok := o.known[key]; !ok || out.At.After(known.At) {
				out.heard = now
				o.known[key] = out
			}
		}
	}
	for key, out := range o.known {
		if now.Sub(out.heard) > downKept {
			delete(o.known, key)
		}
	}
}

// list returns the outages of this node's targets that are shared out.
func (o *outages) list() []Outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return nonNil(slices.Clone(o.own))
}

// isEmpty reports whether list would return no outage.
func (o *outages) isEmpty() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.own) == 0
}

// shareOutages keeps the outages current and requests those of peers, until ctx is done.
func (r *Reporter) shareOutages(ctx context.Context) {
	var handover handoverState
	every := downEvery
	due := time.After(untilNext(r.cfg.Now(), every))
	for {
		_, changed := r.cfg.View.Get()
		r.maybeRequestHandover(ctx, &handover, every)
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-due:
		}
		began := time.Now()
		r.dropInventories(r.cfg.Now())
		r.summary()
		// A little sooner than answers become too old: see paced.
		every = max(downEvery, (pace-10)*time.Since(began).Round(time.Second))
		peers, _ := r.listWatched()
		if len(peers) > 0 {
			r.pollOutages(ctx, peers)
		}
		due = time.After(untilNext(r.cfg.Now(), every))
	}
}
