package receive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Path is where senders expect a Receiver.
const Path = "/api/v1/metrics/write"

// Names of the messages that senders may put into the Content-Type.
const (
	MessageV1 = "prometheus.WriteRequest"
	MessageV2 = "io.prometheus.write.v2.Request"
)

// Config configures a Receiver.
type Config struct {
	Name     string   // of the component; part of the batch keys
	Messages []string // accepted messages; empty: MessageV1
	Metadata bool     // forward metric metadata
	Typed    bool     // add __type__ and __unit__ to series of version 2.0

	// KeepTenant makes the header X-Scope-OrgID the label __tenant_id__ of a request's series. A
	// request without the header may have that label itself. If it is false, the label is removed.
	KeepTenant bool

	// StartZeros adds a zero sample at each new start time of a counter, histogram or summary.
	StartZeros bool

	Log      *slog.Logger
	Registry prometheus.Registerer // read by New only
	Live     *live.Feed            // receives a line for each sample; may be nil
	Flow     *live.Flow            // counts samples; may be nil
	Memory   *memory.Account       // admits requests, and series into the cache; may be nil

	MaxBodyBytes    int           // of a body as it is sent; 0: 16 MiB
	MaxDecodedBytes int           // of a body once decompressed; 0: 32 MiB
	MaxSeries       int           // cached between requests; 0: 1,000,000
	Idle            time.Duration // after which an unused series is evicted; 0: 10 min
}

// maxExpansion limits the memory of a decoded request, as a multiple of MaxDecodedBytes.
const maxExpansion = 8

// withDefaults returns c with its zero values replaced.
func (c Config) withDefaults() Config {
	if len(c.Messages) == 0 {
		c.Messages = []string{MessageV1}
	}
	if c.MaxBodyBytes == 0 {
		c.MaxBodyBytes = 16 << 20
	}
	if c.MaxDecodedBytes == 0 {
		c.MaxDecodedBytes = 32 << 20
	}
	if c.MaxSeries == 0 {
		c.MaxSeries = 1_000_000
	}
	if c.Idle == 0 {
		c.Idle = 10 * time.Minute
	}
	return c
}

// Validate returns an error if Messages has an unknown name.
func (c Config) Validate() error {
	for _, m := range c.Messages {
		if m != MessageV1 && m != MessageV2 {
			return fmt.Errorf("unknown protobuf message %q: use %s or %s", m, MessageV1, MessageV2)
		}
	}
	return nil
}

// A Receiver serves remote write requests. It is safe for concurrent use. Create it with New, and
// call Run alongside the server.
type Receiver struct {
	metrics  forwardMetrics
	decoding chan struct{} // semaphore that limits concurrent decoding
	families *familyTable
	logLimit rate.Sometimes
	state    atomic.Pointer[receiverState]
}

// A receiverState is the part of a Receiver that Update replaces.
type receiverState struct {
	conf  Config
	cache *handleCache
	keys  [lanes]uint64
	rules rulesAge
}

// New returns a Receiver that appends to sink.
func New(cfg Config, sink telemetry.Sink) (*Receiver, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	r := &Receiver{
		metrics:  newMetrics(),
		logLimit: rate.Sometimes{First: 10, Interval: 10 * time.Second},
		decoding: make(chan struct{}, 2*runtime.GOMAXPROCS(0)),
		families: newFamilyTable(),
	}
	if err := r.metrics.register(cfg.Registry); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	r.state.Store(newState(cfg, sink))
	return r, nil
}

// newState returns a state with an empty cache. The batch keys depend only on the name, so queued
// samples keep their order across a restart.
func newState(cfg Config, sink telemetry.Sink) *receiverState {
	cfg = cfg.withDefaults()
	s := &receiverState{conf: cfg, cache: newCache(sink, cfg.MaxSeries, cfg.Memory)}
	s.rules.lastUsed = time.Now().UnixMilli()
	for i := range s.keys {
		s.keys[i] = xxhash.Sum64String(fmt.Sprintf("%s/%d", cfg.Name, i))
	}
	return s
}

// Update replaces the configuration and the sink. Requests in flight use the old ones. On error the
// Receiver is unchanged.
func (r *Receiver) Update(cfg Config, sink telemetry.Sink) error {
	if err := cfg.Validate(); err != nil {
		return err
	}

	old := r.state.Swap(newState(cfg, sink))
	old.cache.close()
	return nil
}

// Run evicts idle series until ctx is done, and then releases all series. The server has stopped by
// then.
func (r *Receiver) Run(ctx context.Context) {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			r.state.Load().cache.close()
			return
		case now := <-tick.C:
			s := r.state.Load()
			s.cache.evictIdle(now.Add(-s.conf.Idle))
		}
	}
}

// writeStats counts the items of a request that the sink has accepted.
type writeStats struct{ samples, histograms, exemplars int }

func (s *writeStats) add(other writeStats) {
	s.samples += other.samples
	s.histograms += other.histograms
	s.exemplars += other.exemplars
}

// errRulesChanging means that the rules of the sink changed during every attempt to append.
var errRulesChanging = errors.New("the rules of the receivers keep changing")

// A workspace is the reusable memory for storing one request.
type workspace struct {
	list   []series
	byLane [lanes][]int // indexes in list
	labels []byte
	pinned []*cacheEntry
	batch  telemetry.Batch
}

var workspaces = sync.Pool{New: func() any { return new(workspace) }}

// maxPooledSeries is the size of the largest request whose memory is reused.
const maxPooledSeries = 20_000

func (w *workspace) release() {
	if max(len(w.list), cap(w.batch.Samples)) <= maxPooledSeries {
		for i := range w.byLane {
			w.byLane[i] = w.byLane[i][:0]
		}
		w.list = nil
		workspaces.Put(w)
	}
}

// storeSeries appends the series of a request, lane by lane. After an error, some lanes may have
// been accepted.
func (r *Receiver) storeSeries(s *receiverState, list []series) (writeStats, error) {
	w := workspaces.Get().(*workspace)
	defer w.release()

	w.list = list
	for i := range list {
		lane := list[i].findLane(&w.labels)
		w.byLane[lane] = append(w.byLane[lane], i)
	}

	var done writeStats
	for lane, indexes := range w.byLane {
		if len(indexes) == 0 {
			continue
		}

		n, err := r.storeLane(s, lane, w)
		if err != nil {
			return done, err
		}
		done.add(n)
	}

	r.metrics.forwarded.Add(float64(done.samples + done.histograms))
	return done, nil
}

// storeLane appends the series of one lane as one batch, and retries if the rules of the sink
// change meanwhile.
func (r *Receiver) storeLane(s *receiverState, lane int, w *workspace) (writeStats, error) {
	// Rules change when a configuration is loaded: twice in a row is rare,
	// and without a bound a broken sink could hold the request for ever.
	for range 5 {
		n, err := r.tryStoreLane(s, lane, w)
		if !errors.Is(err, telemetry.ErrEpoch) {
			return n, err
		}
	}
	return writeStats{}, errRulesChanging
}

// tryStoreLane makes one attempt. It returns ErrEpoch, without appending, if the rules of the sink
// have changed since the first series was resolved.
func (r *Receiver) tryStoreLane(s *receiverState, lane int, w *workspace) (writeStats, error) {
	now := time.Now()
	sink := s.cache.sink
	list := w.list
	indexes := w.byLane[lane]
	w.pinned = w.pinned[:0]

	b := &w.batch
	defer b.Reset()
	b.Epoch = sink.Epoch()
	b.Key = s.keys[lane]
	b.Scope = s.conf.Name
	b.History.Since = s.rules.recordUse(b.Epoch, now)

	var n writeStats
	var zeros *startZeros
	var drops accounting.DropTally
	if s.conf.StartZeros {
		zeros = &startZeros{shard: &s.cache.shards[lane], latest: map[*cacheEntry]int64{}}
	}

	for _, i := range indexes {
		item := &list[i]
		query := handleQuery{labels: item.labels, known: item.known, md: r.findMetadata(s, item), epoch: b.Epoch, now: now}
		query.sampled = item.findLastTime()
		e := s.cache.pin(lane, query)
		w.pinned = append(w.pinned, e)

		n.samples += len(item.samples)
		n.histograms += len(item.histograms)
		n.exemplars += len(item.exemplars)
		if e.handle == telemetry.Dropped {
			drops.Add(e.drop, len(item.samples)+len(item.histograms))
			continue
		}

		if zeros != nil {
			zeros.appendZeros(b, e, item)
		}
		item.appendTo(b, e.handle)
	}

	err := sink.Append(b)
	if err == nil && zeros != nil {
		zeros.commit()
	}
	r.metrics.latency.Observe(time.Since(now).Seconds())
	s.cache.unpin(lane, w.pinned)

	if !errors.Is(err, telemetry.ErrEpoch) {
		s.conf.Flow.AddForwarded(accounting.Samples, len(b.Samples)+len(b.Histograms), err)
	}
	if err == nil {
		s.conf.Flow.Ledger().Add(accounting.Entry{Unit: accounting.Samples, Counts: drops.Commit()})
		s.publishSamples(list, indexes)
	}
	return n, err
}

// findMetadata returns the metadata to forward with a series, or nil.
func (r *Receiver) findMetadata(s *receiverState, item *series) *telemetry.Metadata {
	switch {
	case !s.conf.Metadata:
		return r.findTypeHint(item)
	case item.md != nil:
		return item.md
	default:
		return r.families.lookup(item.labels.Get(telemetry.TenantLabel), item.labels.Get(model.MetricNameLabel))
	}
}

// findTypeHint returns the aggregation.TypeHint of a series.
func (r *Receiver) findTypeHint(item *series) *telemetry.Metadata {
	md := item.md
	needsLookup := md == nil && r.families.isUsed.Load()
	if !needsLookup && !aggregation.IsMisnamedGauge(md) {
		return nil
	}

	name := item.labels.Get(model.MetricNameLabel)
	if needsLookup && aggregation.HasCounterSuffix(name) {
		md = r.families.lookup(item.labels.Get(telemetry.TenantLabel), name)
	}
	if md == nil {
		return nil
	}
	return aggregation.TypeHint(name, md.Type)
}

// appendTo adds the samples, histograms and exemplars of s to b, with handle h.
func (s *series) appendTo(b *telemetry.Batch, h telemetry.Handle) {
	for _, p := range s.samples {
		if p.start != 0 {
			b.Starts = append(b.Starts, telemetry.Start{Index: len(b.Samples), T: p.start})
		}
		b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: p.t, V: p.v})
	}
	for _, p := range s.histograms {
		p.Handle = h
		b.Histograms = append(b.Histograms, p)
	}
	for _, e := range s.exemplars {
		b.Exemplars = append(b.Exemplars, telemetry.ExemplarSample{Handle: h, Exemplar: e})
	}
}

// acceptsMessage reports whether message is in Config.Messages.
func (s *receiverState) acceptsMessage(message string) bool {
	return slices.Contains(s.conf.Messages, message)
}

// acquireDecodePermit waits for the decoding semaphore. release is idempotent.
func (r *Receiver) acquireDecodePermit(ctx context.Context) (release func(), err error) {
	select {
	case r.decoding <- struct{}{}:
		return sync.OnceFunc(func() { <-r.decoding }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
