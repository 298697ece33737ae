package targets

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// In a large cluster, a node at rest requests outages only from the peers that it watches, and
// keeps their lists in case they die. Targets move only when the View changes. After such a change,
// a node with failing targets requests a handover from all peers: their own recent lists, and the
// lists of departed peers.

const (
	// handoverRounds is the number of rounds for which lists are kept. The new owner needs a scrape
	// interval to see a failure, and then up to three rounds for the handover.
	handoverRounds = 8

	// recentRounds is that number for the lists of peers that still respond, and so keep their own.
	recentRounds = 3

	// recheckOutagesAfter is the time between polls before an announced change.
	recheckOutagesAfter = time.Second

	// All nodes request their handovers after the same change, so each spreads its requests.
	handoverSteps = 50
	handoverPause = 150 * time.Millisecond
)

// An outageExchange shares outages with peers, so that they survive a change of owner.
type outageExchange struct {
	cfg        *Config
	poller     *poll.Poller
	outages    *outageTracker
	arePeersUp func() bool // see Finder.Run; only shareOutages uses it

	history outageHistory
	readers outageReaders
}

// shareOutages updates this node's outages by calling scanTargets, and polls its peers for theirs,
// until ctx is done.
func (e *outageExchange) shareOutages(ctx context.Context, scanTargets func()) {
	var handover handoverState
	period := outagePollInterval
	due := time.After(poll.UntilNext(e.cfg.Now(), period))

	for {
		view, changed := e.cfg.View.Get()
		e.maybeRequestHandover(ctx, &handover, period)

		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-e.scheduleRecheck(view):
			scanTargets()
			peers, _ := e.poller.ListWatched()
			e.fetchOutages(ctx, peers)
			continue
		case <-due:
		}

		start := time.Now()
		scanTargets()
		// Run shortly before the cached summary expires: see GetThrottled.
		period = max(outagePollInterval, (poll.ThrottleFactor-10)*time.Since(start).Round(time.Second))

		peers, _ := e.poller.ListWatched()
		if len(peers) > 0 {
			e.pollOutages(ctx, peers)
		}
		due = time.After(poll.UntilNext(e.cfg.Now(), period))
	}
}

// An incarnation identifies one run of a node. The zero value stands for this process.
type incarnation struct{ name, instance string }

// outageHistory keeps the lists of outages of the latest rounds. It is safe for concurrent use.
type outageHistory struct {
	mu     sync.Mutex
	rounds []map[incarnation][]outage // oldest first
}

// addRound adds the lists of one round, and drops the lists that are no longer needed.
func (h *outageHistory) addRound(lists map[incarnation][]outage) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.rounds = append(h.rounds, lists)
	h.rounds = slices.Delete(h.rounds, 0, max(len(h.rounds)-handoverRounds, 0))

	if old := len(h.rounds) - 1 - recentRounds; old >= 0 {
		maps.DeleteFunc(h.rounds[old], func(p incarnation, _ []outage) bool {
			_, responds := lists[p]
			return responds && p != incarnation{}
		})
	}
}

// visitLists calls visit with each list that is not empty, the oldest first, while it holds the lock.
func (h *outageHistory) visitLists(visit func(incarnation, []outage)) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, lists := range h.rounds {
		for p, list := range lists {
			if len(list) > 0 {
				visit(p, list)
			}
		}
	}
}

// listHandover returns this node's outages and the recent ones that may have a new owner.
func (e *outageExchange) listHandover() []outage {
	listLiving := sync.OnceValue(func() map[incarnation]bool {
		living := map[incarnation]bool{}
		for _, p := range e.cfg.ListLivePeers() {
			living[incarnation{p.Name, p.Instance}] = true
		}
		return living
	})

	latest := map[rowKey]outage{}
	add := func(list []outage) {
		for _, out := range list {
			key := rowKey{component: out.Component, key: out.Key}
			if !latest[key].At.After(out.At) && !e.outages.hasEnded(out) {
				latest[key] = out
			}
		}
	}

	add(e.outages.listOwned())
	e.history.visitLists(func(p incarnation, list []outage) {
		if !listLiving()[p] {
			add(list)
		}
	})
	return fleet.NonNil(slices.Collect(maps.Values(latest)))
}

// pollOutages requests the outages of peers, and keeps the lists for a handover.
func (e *outageExchange) pollOutages(ctx context.Context, peers []fleet.Peer) {
	polled := e.fetchOutages(ctx, peers)

	lists := map[incarnation][]outage{{}: polled.Responses[0].Value}
	for _, s := range polled.Responses[1:] {
		i := slices.IndexFunc(peers, func(p fleet.Peer) bool { return p.Name == s.Node })
		lists[incarnation{s.Node, peers[i].Instance}] = s.Value
	}
	e.history.addRound(lists)
}

// fetchOutages requests the outages of peers, and updates the known ones.
func (e *outageExchange) fetchOutages(ctx context.Context, peers []fleet.Peer) poll.Result[[]outage] {
	var healthy []poll.Response[[]outage]
	if e.arePeersUp() {
		for _, p := range peers {
			healthy = append(healthy, poll.Response[[]outage]{Node: p.Name})
		}
		peers = nil
	}

	polled := poll.Peers(ctx, e.poller, peers, poll.Request{Want: poll.WantOutages}, e.outages.listOwned)
	lists := append(healthy, polled.Responses[1:]...)
	e.outages.mergePeerOutages(lists, e.cfg.Now())
	e.outages.forgetRecovered(lists, e.cfg.Now())
	return polled
}

// scheduleRecheck returns a timer for another poll if targets are about to move, and outages of
// peers may have ended since the last poll. Otherwise it returns nil.
func (e *outageExchange) scheduleRecheck(view owner.View) <-chan time.Time {
	now := e.cfg.Now()
	moves := view.EffectiveTimes(now.Add(recheckOutagesAfter), now.Add(outagePollInterval))
	if len(moves) == 0 || !e.outages.hasForeignOutages() {
		return nil
	}
	return time.After(recheckOutagesAfter)
}

// handoverState records the last request for a handover. It belongs to shareOutages.
type handoverState struct {
	at   time.Time
	view uint64 // the digest of the View at that time
}

// maybeRequestHandover requests a handover if this node has failing targets, the cluster is large,
// its View has changed, and the last request is at least one period old.
func (e *outageExchange) maybeRequestHandover(ctx context.Context, last *handoverState, period time.Duration) {
	if time.Since(last.at) < period || len(e.outages.listOwned()) == 0 {
		return
	}
	view := e.cfg.View.Load().Digest(e.cfg.Now())
	if _, isLarge := e.poller.ListWatched(); !isLarge || view == last.view {
		return
	}
	*last = handoverState{at: time.Now(), view: view}

	peers := e.cfg.ListLivePeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })

	var wg sync.WaitGroup
	defer wg.Wait()
	for batch := range slices.Chunk(peers, len(peers)/handoverSteps+1) {
		wg.Go(func() {
			req := poll.Request{Want: poll.WantOutages, Handover: true}
			polled := poll.Peers(ctx, e.poller, batch, req, func() []outage { return nil })
			e.outages.mergePeerOutages(polled.Responses, e.cfg.Now())
			e.outages.correctStartTimes(polled.Values())
		})
		if !backoff.Sleep(ctx, handoverPause) {
			return
		}
	}
}
