package report

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/base/backoff"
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

	// All nodes request their handovers after the same change, so each spreads its requests.
	handoverSteps = 50
	handoverPause = 150 * time.Millisecond
)

// An incarnation identifies one run of a node. The zero value stands for this process.
type incarnation struct{ name, instance string }

// outageHistory keeps the lists of outages of the latest rounds. It is safe for concurrent use.
type outageHistory struct {
	mu     sync.Mutex
	rounds []map[incarnation][]Outage // oldest first
}

func (h *outageHistory) addRound(lists map[incarnation][]Outage) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rounds = append(h.rounds, lists)
	h.rounds = slices.Delete(h.rounds, 0, max(len(h.rounds)-handoverRounds, 0))
	if old := len(h.rounds) - 1 - recentRounds; old >= 0 {
		maps.DeleteFunc(h.rounds[old], func(p incarnation, _ []Outage) bool {
			_, responds := lists[p]
			return responds && p != incarnation{}
		})
	}
}

// listHandover returns this node's outages and the recent ones that may have a new owner.
func (r *Reporter) listHandover() []Outage {
	listLiving := sync.OnceValue(func() map[incarnation]bool {
		living := map[incarnation]bool{}
		for _, p := range r.listLivePeers() {
			living[incarnation{p.Name, p.Instance}] = true
		}
		return living
	})
	latest := map[rowKey]Outage{}
	add := func(list []Outage) {
		for _, out := range list {
			if key := (rowKey{component: out.Component, key: out.Key}); !latest[key].At.After(out.At) {
				latest[key] = out
			}
		}
	}
	add(r.outages.listOwned())
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, lists := range r.history.rounds {
		for p, list := range lists {
			if len(list) > 0 && !listLiving()[p] {
				add(list)
			}
		}
	}
	return nonNil(slices.Collect(maps.Values(latest)))
}

// pollOutages requests the outages of peers, and keeps the lists for a handover.
func (r *Reporter) pollOutages(ctx context.Context, peers []Peer) {
	if r.peersAreUp.Load() {
		peers = nil
	}
	responses := pollPeers(ctx, r, peers, request{Want: wantOutages}, r.outages.listOwned)
	r.outages.mergePeerOutages(responses.values()[1:], r.cfg.Now())
	lists := map[incarnation][]Outage{{}: responses.responses[0].value}
	for _, s := range responses.responses[1:] {
		i := slices.IndexFunc(peers, func(p Peer) bool { return p.Name == s.node })
		lists[incarnation{s.node, peers[i].Instance}] = s.value
	}
	r.history.addRound(lists)
}

// handoverState records the last request for a handover. It belongs to shareOutages.
type handoverState struct {
	at   time.Time
	view uint64 // the digest of the View at that time
}

// maybeRequestHandover requests a handover if this node has failing targets, the cluster is large,
// its View has changed, and the last request is at least one period old.
func (r *Reporter) maybeRequestHandover(ctx context.Context, last *handoverState, period time.Duration) {
	if time.Since(last.at) < period || len(r.outages.listOwned()) == 0 {
		return
	}
	view := r.cfg.View.Load().Digest(r.cfg.Now())
	if _, isLarge := r.listWatched(); !isLarge || view == last.view {
		return
	}
	*last = handoverState{at: time.Now(), view: view}
	peers := r.listLivePeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	var wg sync.WaitGroup
	defer wg.Wait()
	for batch := range slices.Chunk(peers, len(peers)/handoverSteps+1) {
		wg.Go(func() {
			lists := pollPeers(ctx, r, batch, request{Want: wantOutages, Handover: true}, func() []Outage { return nil }).values()
			r.outages.mergePeerOutages(lists, r.cfg.Now())
			r.outages.correctStartTimes(lists)
		})
		if !backoff.Sleep(ctx, handoverPause) {
			return
		}
	}
}

// correctStartTimes corrects the start of outages that this node found before the handover arrived.
func (o *outageTracker) correctStartTimes(lists [][]Outage) {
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
