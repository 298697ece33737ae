package targets

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	maxTrials    = 3                // nodes that fetch a target for one request
	trialTimeout = 5 * time.Second  // of one fetch, if the target's own is longer
	trialTTL     = 30 * time.Second // spares the target while a page that shows the trials is open
)

// A Trial is one fetch of a target outside its schedule. It produces no samples.
type Trial struct {
	Node     string        `json:"node"`
	IsOwner  bool          `json:"owner"`
	At       time.Time     `json:"at,omitzero"` // zero: the node could not try
	Duration time.Duration `json:"duration"`
	Bytes    int           `json:"bytes"`
	Err      string        `json:"error,omitempty"`
}

// Try fetches a target from its owner and from two other nodes that list it. The result is reused for
// 30 seconds. The error is an *UnknownTarget.
func (f *Finder) Try(ctx context.Context, component string, key owner.Key) ([]Trial, error) {
	q := fleet.TargetQuery{Component: component, Key: key}
	page, err := f.Targets(ctx, q)
	isSpecific := key != 0 && component != ""
	if err != nil || len(page.Targets) == 0 || !isSpecific {
		return nil, &UnknownTarget{Component: component, Key: key, Silent: page.Silent}
	}
	return f.trials.loadTrials(ctx, q, &page.Targets[0]), nil
}

// A trialRunner fetches targets on request, from this node and from peers. It is safe for concurrent
// use.
type trialRunner struct {
	cfg    *Config
	poller *poll.Poller

	results queryCache[[]Trial] // by target
}

// loadTrials returns the trials of the target that q selects, at most trialTTL old.
func (r *trialRunner) loadTrials(ctx context.Context, q fleet.TargetQuery, p *Placement) []Trial {
	return r.results.entryFor(q).Get(r.cfg.Now(), trialTTL, func() []Trial {
		trials := planTrials(p)
		req := poll.Request{Want: poll.WantTrial, Component: q.Component, Key: q.Key}

		var wg sync.WaitGroup
		for i := range trials {
			wg.Go(func() { r.runTrial(poll.DetachContext(ctx), &trials[i], req) })
		}
		wg.Wait()
		return trials
	})
}

// planTrials selects the owner and the nodes that follow it by name.
func planTrials(p *Placement) []Trial {
	trials := []Trial{}
	first := max(slices.Index(p.Known, p.Owner), 0)
	for i := range min(len(p.Known), maxTrials) {
		node := p.Known[(first+i)%len(p.Known)]
		trials = append(trials, Trial{Node: node, IsOwner: node == p.Owner})
	}
	return trials
}

// runTrial fetches the target from t.Node, and stores the result in t.
func (r *trialRunner) runTrial(ctx context.Context, t *Trial, req poll.Request) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout+poll.Timeout)
	defer cancel()

	var s status.Scrape
	var err error
	if t.Node == r.cfg.Self {
		s = r.tryHere(ctx, req)
	} else {
		s, err = poll.Send[status.Scrape](ctx, r.poller, fleet.Peer{Name: t.Node}, req)
	}
	if err != nil {
		s.Err = "the node could not be asked: " + cmp.Or(context.Cause(ctx), err).Error()
	}

	t.At = s.At
	t.Duration = s.Duration
	t.Bytes = s.Bytes
	t.Err = s.Err
}

// tryHere fetches the target from this node.
func (r *trialRunner) tryHere(ctx context.Context, req poll.Request) status.Scrape {
	if r.cfg.Try == nil {
		return status.Scrape{Err: "the node cannot fetch targets on request"}
	}

	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	return r.cfg.Try(ctx, req.Component, req.Key)
}
