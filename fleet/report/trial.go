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
func (r *Reporter) Try(ctx context.Context, component string, key owner.Key) ([]Trial, error) {
	q := Query{Component: component, Key: key}
	page, err := r.Targets(ctx, q)
	if err != nil || len(page.Targets) == 0 || key == 0 || component == "" {
		return nil, &UnknownTarget{component, key}
	}
	return r.trials.entryFor(q).get(r.cfg.Now(), trialTTL, func() []Trial {
		trials := planTrials(&page.Targets[0])
		var wg sync.WaitGroup
		for i := range trials {
			wg.Go(func() {
				r.runTrial(detachContext(ctx), &trials[i], request{Want: wantTrial, Component: component, Key: key})
			})
		}
		wg.Wait()
		return trials
	}), nil
}

// planTrials selects the owner and the nodes that follow it by name.
func planTrials(p *Placement) []Trial {
	trials, first := []Trial{}, max(slices.Index(p.Known, p.Owner), 0)
	for i := range min(len(p.Known), maxTrials) {
		node := p.Known[(first+i)%len(p.Known)]
		trials = append(trials, Trial{Node: node, IsOwner: node == p.Owner})
	}
	return trials
}

func (r *Reporter) runTrial(ctx context.Context, t *Trial, req request) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout+requestTimeout)
	defer cancel()
	var s status.Scrape
	var err error
	if t.Node == r.cfg.Self {
		s = r.tryHere(ctx, req)
	} else if s, err = sendRequest[status.Scrape](ctx, r, Peer{Name: t.Node}, req); err != nil {
		s.Err = "the node could not be asked: " + cmp.Or(context.Cause(ctx), err).Error()
	}
	t.At, t.Duration, t.Bytes, t.Err = s.At, s.Duration, s.Bytes, s.Err
}

func (r *Reporter) tryHere(ctx context.Context, req request) status.Scrape {
	if r.cfg.Try == nil {
		return status.Scrape{Err: "the node cannot fetch targets on request"}
	}
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	return r.cfg.Try(ctx, req.Component, req.Key)
}
