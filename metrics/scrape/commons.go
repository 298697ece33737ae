package scrape

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Commons holds the resources that the pools of one component share: the metrics, one walk per
// processor and lane, buffers for large bodies, and the outbox for messages to other nodes. It is safe for
// concurrent use.
type Commons struct {
	name             string // label scrape_job of metrics; empty: each pool has its own
	metrics          *metrics
	walks            chan *scrapecache.Walk
	slowWalks        [lastLane]chan *scrapecache.Walk // of the lanes after the first
	yielder          yielder
	seed             maphash.Seed // of all walks
	pagePool         *fetch.PagePool
	defaultBodyLimit int64      // bytes; applies if no limit is configured
	staleMu          sync.Mutex // held while the series of a target are marked stale; locked before a target's mu
	deleted          deletedTargets

	mu     sync.Mutex
	pools  map[*Pool]struct{} // pools that have not stopped
	loop   *fetch.Loop        // shared by the pools; nil: there are none
	outbox *batcher.Outbox    // shared by the pools; nil until the first pool or SetSender
}

// NewCommons returns a Commons without pools. Its metrics are registered with r unless r is nil. If
// name is set, all pools are counted under it, so that the number of series does not grow with the
// pools.
func NewCommons(r prometheus.Registerer, name string) (*Commons, error) {
	c := &Commons{
		name:             name,
		walks:            make(chan *scrapecache.Walk, runtime.GOMAXPROCS(0)),
		seed:             maphash.MakeSeed(),
		pagePool:         fetch.NewPagePool(),
		defaultBodyLimit: defaultBodyLimit(),
		pools:            map[*Pool]struct{}{},
	}
	for i := range c.slowWalks {
		c.slowWalks[i] = make(chan *scrapecache.Walk, cap(c.walks))
	}
	for l := range lastLane + 1 {
		for range cap(c.walks) {
			c.findWalks(l) <- scrapecache.New(c.seed)
		}
	}

	owned := c.sumOverPools((*Pool).countOwned)
	shared := c.sumOverPools((*Pool).sharedSlotRate)
	invalid := c.sumOverPools((*Pool).countInvalid)
	m, err := newMetrics(r, owned, shared, invalid)
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	c.metrics = m
	return c, nil
}

// Slots returns how many slots were served and missed since the start.
func (c *Commons) Slots() (served, missed int64) {
	value := func(c prometheus.Counter) int64 {
		var out dto.Metric
		if c.Write(&out) != nil {
			return 0
		}
		return int64(out.GetCounter().GetValue())
	}
	return value(c.metrics.slotsServed), value(c.metrics.slotsMissed)
}

// SetSender sets the function that sends messages to other nodes, in place of the
// Config.SendMessage of the first pool. A Commons needs it to respond to queries while it
// has no pool. SetSender must be called before the first pool is made.
func (c *Commons) SetSender(send func(node string, payload []byte)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outbox = batcher.New(send)
}

// ensureOutbox returns the outbox. If there is none yet, it makes one that uses send.
func (c *Commons) ensureOutbox(send func(node string, payload []byte)) *batcher.Outbox {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outbox == nil {
		c.outbox = batcher.New(send)
	}
	return c.outbox
}

// addPool registers p and gives it the fetch.Loop, which exists as long as there are pools.
func (c *Commons) addPool(p *Pool) {
	c.metrics.pools.Inc()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.pools[p] = struct{}{}
	if c.loop == nil {
		c.loop = fetch.New(c.pagePool, chooseDialer(&p.set.cfg), c.commitSoon)
	}
	p.scraper.loop = c.loop
}

func (c *Commons) removePool(p *Pool) {
	c.mu.Lock()
	delete(c.pools, p)
	var loop *fetch.Loop
	if len(c.pools) == 0 {
		loop = c.loop
		c.loop = nil
	}
	c.mu.Unlock()

	if loop != nil {
		loop.Close()
	}
}

// commitSoon makes the sinks commit the scrapes of one tick together.
func (c *Commons) commitSoon() {
	var last telemetry.Sink
	for _, p := range c.listPools() {
		sink := p.currentSink()
		if sink != last {
			telemetry.CommitSoon(sink)
		}
		last = sink
	}
}

// listPools returns the pools that have not stopped.
func (c *Commons) listPools() []*Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.pools))
}

// sumOverPools returns a function that adds up a number of each pool.
func (c *Commons) sumOverPools(of func(*Pool) float64) func() float64 {
	return func() (n float64) {
		for _, p := range c.listPools() {
			n += of(p)
		}
		return n
	}
}

// ReceiveMessage handles messages from another node about targets of any of the pools: see
// Pool.ReceiveMessage.
func (c *Commons) ReceiveMessage(log *slog.Logger, from string, payload []byte) {
	messages := batcher.Decode(log, from, payload)
	scheduled := handover.FindScheduled(messages)

	for _, p := range c.listPools() {
		p.clock.Align(scheduled)
		p.handleMessages(from, messages)
	}

	c.answerQueries(from, messages)
}

// findTwins returns the listed targets of pools other than p that have lset, the labels of t.
func (c *Commons) findTwins(p *Pool, t *target, lset telemetry.Labels) (list []*target) {
	for _, other := range c.listPools() {
		if other == p {
			continue
		}

		other.mu.Lock()
		list = append(list, other.active.findTwins(t, lset)...)
		other.mu.Unlock()
	}
	return list
}
