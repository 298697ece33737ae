package tailsampling

import (
	"context"
	"time"

	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	roundInterval = 100 * time.Millisecond // between rounds, so that late spans share requests
	maxBackoff    = 5 * time.Second

	// failureTimeout is how long a peer may fail before that is logged, or before a stopping node
	// decides its traces. Shorter failures are normal while two Views differ.
	failureTimeout = 3 * time.Second
)

// A mover executes the plans of the table.
type mover struct {
	sampler   *Sampler
	processor consumer.Traces // nil: it has stopped
	output    consumer.Traces
	retries   map[string]*retryState // by peer
}

// A retryState is the state of the requests to one peer.
type retryState struct {
	failures    int // consecutive
	first, next time.Time
	isLogged    bool
}

// hasTimedOut reports whether the peer has failed for failureTimeout.
func (r *retryState) hasTimedOut() bool {
	return r.failures > 0 && time.Since(r.first) >= failureTimeout
}

// run executes plans until ctx is done.
func (m *mover) run(ctx context.Context) {
	for ctx.Err() == nil {
		view, changed := m.sampler.cfg.View.Get()
		now := time.Now()
		var effective <-chan time.Time
		if effectiveTimes := view.EffectiveTimes(now, now.AddDate(1, 0, 0)); len(effectiveTimes) > 0 {
			effective = time.After(effectiveTimes[0].Sub(now))
		}

		m.rescanOwnership()
		m.runUntil(ctx, changed, effective)
	}
}

// runUntil executes plans until the ownership may have changed.
func (m *mover) runUntil(ctx context.Context, changed <-chan struct{}, effective <-chan time.Time) {
	for {
		select {
		case <-m.sampler.table.wake:
			if peers := m.runRound(ctx); len(peers) > 0 {
				m.sampler.table.wakeMover()
			}
			backoff.Sleep(ctx, roundInterval)
		case <-changed:
			return
		case <-effective:
			return
		case <-ctx.Done():
			return
		}
	}
}

// flush sends the data of other nodes at shutdown, until only failing peers are left or ctx is done.
func (m *mover) flush(ctx context.Context) {
	m.rescanOwnership()
	for ctx.Err() == nil {
		isDone := true
		for _, r := range m.runRound(ctx) {
			isDone = isDone && r.hasTimedOut()
		}
		if isDone {
			return
		}
		backoff.Sleep(ctx, roundInterval)
	}
}

func (m *mover) rescanOwnership() {
	m.retries = map[string]*retryState{}
	m.sampler.table.scanOwnership()
}

// runRound executes one plan. It returns the state of the peers that the plan has data for.
func (m *mover) runRound(ctx context.Context) (peers []*retryState) {
	p := m.sampler.table.buildPlan(m.processor != nil)
	m.sampler.forwardAll(m.output, p.sampled)
	m.sampler.forwardAll(m.processor, p.restarts)

	var all supervise.Parallel
	defer all.Wait()
	for peer, to := range p.transfers {
		if m.retries[peer] == nil {
			m.retries[peer] = &retryState{}
		}
		r := m.retries[peer]
		peers = append(peers, r)

		if !time.Now().Before(r.next) {
			all.Go(func() { m.tryTransfer(ctx, peer, to, r) })
		}
	}
	return peers
}

// tryTransfer makes one attempt, and updates r.
func (m *mover) tryTransfer(ctx context.Context, peer string, to *transfer, r *retryState) {
	start := time.Now()
	err := m.sampler.sendTransfer(ctx, peer, to)
	if ctx.Err() != nil {
		return
	}

	m.sampler.table.setFailing(peer, err != nil)
	if err == nil {
		*r = retryState{}
		return
	}

	if r.failures == 0 {
		r.first = start
	}
	r.next = time.Now().Add(backoff.Delay(roundInterval, maxBackoff, r.failures))
	r.failures++

	if !r.isLogged && r.next.Sub(r.first) >= failureTimeout {
		r.isLogged = true
		m.sampler.cfg.Log.Warn("cannot transfer traces to their owner, so they are decided on this node and may be incomplete",
			"peer", peer, "err", err)
	}
}

// forwardAll passes traces to a consumer, and releases their memory one by one.
func (s *Sampler) forwardAll(to consumer.Traces, list []ptrace.Traces) {
	for i, spans := range list {
		list[i] = ptrace.Traces{}
		if err := to.ConsumeTraces(context.Background(), spans); err != nil {
			s.cfg.Log.Warn("cannot forward the spans of a trace", "err", err)
		}
	}
}
