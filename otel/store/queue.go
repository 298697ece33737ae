package store

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Limits of queues and requests.
const (
	maxFlight       = 16 << 20 // bytes that wait in the lanes of one queue
	maxJoined       = 2 << 20  // bytes of a request of several records; half the default limit of gRPC
	defaultMaxItems = 3000     // of such a request, unless a Batch sets another limit
	fullRequest     = 1 << 20  // size of a full request, in the units that Open returns
)

// joinAbove is the number of queued requests from which spans and log records without a Batch are
// joined. A receiver that rejects a joined request does not report which of its parts it has
// stored.
const joinAbove = 256

// A signalQueue is one queue of a Store, and its deliver.Signal. Metrics use one lane, since receivers
// reject samples that are older than their newest. Only their backlog is sent concurrently.
type signalQueue struct {
	shared   *sharedState
	dir      string
	signal   wire.Signal // 0 for the quarantine
	endpoint *writer.Endpoint
	bodies   memory.BufferPool // of joined requests
	open     openBatch         // for Settings.Batching

	laneCounters         [buckets]atomic.Uint64      // pick the lane of data without a Batch, so that each origin uses all
	itemLimit, byteLimit atomic.Int64                // of a request of several records
	batched              atomic.Bool                 // data with a Batch has been appended
	behind               atomic.Bool                 // joinAbove was exceeded since the queue was last empty
	origin               atomic.Pointer[otel.Origin] // of the latest accepted request, or else of the first one
}

func newSignalQueue(s *sharedState, dir string) *signalQueue {
	q := &signalQueue{shared: s, dir: dir, signal: parseDirSignal(dir)}
	q.itemLimit.Store(defaultMaxItems)
	q.resetLimits(s.settings.Load().Batching)

	cfg := writer.Config{
		Dir:     s.cfg.Dir,
		FS:      s.cfg.FS,
		Log:     s.cfg.Log,
		Items:   "items",
		Drain:   s.cfg.Drain,
		Cluster: s.cfg.Cluster,
	}
	if !q.isQuarantine() {
		cfg.Log = cfg.Log.With("signal", q.signal.String())
	}

	p := q.buildProtocol()
	settings := q.buildSettings(*s.settings.Load())
	q.endpoint = writer.NewEndpoint(cfg, settings, s.cfg.Quota, func(*writer.Endpoint) writer.Protocol { return p })
	return q
}

// buildProtocol returns the rules by which the shared writer delivers the queue.
func (q *signalQueue) buildProtocol() writer.Protocol {
	p := writer.Protocol{
		Signal: q,
		Queue: deliver.Config{
			MaxFlight: maxFlight,
			Merges:    uint8(q.signal),
			Wait:      remainingWait,
			NoSearch:  true,
			Unordered: q.signal != wire.Metrics,
		},
		SkipsDrain: q.isQuarantine(),
		Isolates:   true,
		Probe:      q.sendProbe,
		Totals:     func() deliver.Totals { return deliver.Totals{} },
	}

	isMainQueue := q.dir == selectDir(q.signal, "")
	if !isMainQueue {
		p.Queue.Tenant = hashOrigin
		p.MaxDeniedAge = maxBarredAge
	}
	if !isMainQueue && q.signal == wire.Metrics {
		p.Queue.MaxFlight /= 8 // there may be many
	}

	if q.signal == wire.Metrics {
		p.Queue.Splitter = metricsSplitter{hasTenants: !isMainQueue}
	}
	return p
}

func (q *signalQueue) isQuarantine() bool { return q.dir == quarantineDir }

// hashOrigin returns the name of a record's tenant. An origin may contain secrets.
func hashOrigin(rec queue.Record) string {
	e, _ := decodeEntry(rec)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(e.origin)))
}

// buildSettings returns the settings of the shared writer.
func (q *signalQueue) buildSettings(from Settings) writer.Settings {
	url := cmp.Or(from.URL, q.shared.cfg.URL)
	s := writer.Settings{
		Place: deliver.Place{Name: q.dir, URL: url, MaxBytes: from.MaxBytes},
		Delivery: deliver.Settings{
			Capacity:   2 * fullRequest,
			MaxItems:   fullRequest,
			MaxSenders: from.Lanes,
			MinBackoff: from.MinBackoff,
			MaxBackoff: from.MaxBackoff,
		},
		Account:     from.Account,
		Destination: from.Destination,
	}

	switch {
	case q.isQuarantine():
		s.Delivery.MaxAge = writer.QuarantineRetention
	case q.signal == wire.Metrics && !q.shared.cfg.Unordered:
		s.Order = order.ForSamples(time.Hour)
	}
	return s
}

// configure replaces the settings, and resets the size limit learnt from oversized requests.
func (q *signalQueue) configure(from, to Settings) {
	if from.Batching.isEnabled() {
		q.itemLimit.Store(defaultMaxItems)
		q.batched.Store(false)
	}
	q.resetLimits(to.Batching)
	q.endpoint.Configure(q.buildSettings(to))
}

// resetLimits sets the limits of joined requests. They also apply to a backlog.
func (q *signalQueue) resetLimits(b Batching) {
	items, bytes := b.limits()
	q.byteLimit.Store(int64(min(bytes, maxJoined)))

	if b.isEnabled() {
		q.itemLimit.Store(int64(items))
		q.batched.Store(true)
	}
}

// run delivers until ctx is done, and then drains the queue.
func (q *signalQueue) run(ctx context.Context) { q.endpoint.Run(ctx, func() bool { return true }) }

// appendEntry writes an entry to the queue.
func (q *signalQueue) appendEntry(ctx context.Context, e entry) error {
	settings := q.shared.settings.Load()
	now := time.Now().UnixMilli()

	batch, batched := ctx.Value(batchKey{}).(Batch)
	if settings.Batching.isEnabled() {
		batch = q.open.add(settings.Batching, e.Request, time.Now())
		batched = true
	}

	batch.MaxItems = cmp.Or(batch.MaxItems, math.MaxInt32)
	if batched {
		q.itemLimit.Store(int64(batch.MaxItems))
		q.batched.Store(true)
	}

	if !batched || e.origin != "" { // such records are not joined
		batch.Number = q.laneCounters[findBucket(e.origin)].Add(1)
		batch.Wait = 0
	}
	if q.signal == wire.Metrics {
		batch.Number = 0
	}

	lanes := uint64(min(max(settings.Lanes, 1), math.MaxUint16))
	head := queue.Record{
		Lane:    uint16(batch.Number % lanes),
		Lanes:   uint16(lanes),
		MinTime: now,
		MaxTime: now + batch.Wait.Milliseconds(),
	}
	_, maxBytes := settings.Batching.limits()
	return q.endpoint.Append(ctx, e.encodeWithin(head, batch.MaxItems, maxBytes)...)
}

// Open returns the size of a record as a share of fullRequest: see deliver.Signal.
func (q *signalQueue) Open(rec queue.Record) (size int, err error) {
	e, err := decodeEntry(rec)
	if q.origin.Load() == nil {
		q.origin.Store(new(e.origin))
	}

	if !q.mayJoin() {
		return fullRequest, err
	}

	part := func(n int, of int64) int { return int(min((int64(n)*fullRequest+of-1)/of, fullRequest)) }
	return max(part(e.Items, q.itemLimit.Load()), part(len(e.Body), q.byteLimit.Load())), err
}

// mayJoin reports whether the next record may share a request with others.
func (q *signalQueue) mayJoin() bool {
	if q.shared.cfg.HasFinalRejections {
		return q.batched.Load()
	}
	if q.signal == wire.Metrics || q.batched.Load() {
		return true
	}

	if n := q.endpoint.Stats().Records; n > joinAbove || n <= 1 {
		q.behind.Store(n > joinAbove)
	}
	return q.behind.Load()
}

// Post sends records to the exporter as one request.
func (q *signalQueue) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	e := joinRecordsInto(recs, q.bodies.Get)
	if q.shared.settings.Load().Batching.mustSplit(e.Request) { // it was queued under other limits
		return deliver.Answer{Outcome: deliver.TooLarge, Size: len(e.Body), Text: "the request exceeds max_size"}
	}

	r := q.shared.next.Post(q.restoreOrigin(ctx, e.origin), e.Request)
	r.Size = len(e.Body)
	r.Tenant = e.origin.NameTenant()
	if r.Outcome != deliver.Taken {
		return q.handleFailure(recs, r)
	}

	if e.origin != "" {
		q.origin.Store(new(e.origin))
	}
	q.shared.counters.addSent(e.Request, r)

	if len(recs) > 1 { // after a failure the transport may still read the body
		q.bodies.Put(e.Body)
	}
	return r.Answer
}

func (q *signalQueue) restoreOrigin(ctx context.Context, o otel.Origin) context.Context {
	return o.RestoreForExporter(ctx, q.shared.settings.Load().Needs.Defaults)
}

// sendProbe sends a request without items to the exporter.
func (q *signalQueue) sendProbe(ctx context.Context) deliver.Answer {
	o := cmp.Or(q.origin.Load(), new(otel.Origin))
	ctx = q.restoreOrigin(ctx, *o)
	return q.shared.next.Post(ctx, wire.Request{Signal: cmp.Or(q.signal, wire.Traces)}).Answer
}

// Cut returns each of several records as a piece, or the halves of one.
func (q *signalQueue) Cut(recs []queue.Record) (pieces []deliver.Piece, err error) {
	if len(recs) == 1 {
		recs = joinRecords(recs).encodeParts(recs[0], int(recs[0].Items)-1)
	}

	for _, rec := range recs {
		pieces = append(pieces, deliver.Piece{Series: uint64(rec.Lane), Time: rec.MinTime, Of: rec})
	}
	return pieces, nil
}

// Join combines pieces of a request into one record.
func (q *signalQueue) Join(pieces []deliver.Piece) queue.Record {
	recs := make([]queue.Record, len(pieces))
	for i, p := range pieces {
		recs[i] = p.Of.(queue.Record)
	}
	return joinRecords(recs).encode(recs[0])
}

// Name describes a piece without decoding it.
func (q *signalQueue) Name(p deliver.Piece) string {
	e, _ := decodeEntry(p.Of.(queue.Record))
	return fmt.Sprintf("%s of %s, %d items", e.Signal, time.UnixMilli(p.Time).Format(time.RFC3339), e.Items)
}

// Dropped counts dropped records.
func (q *signalQueue) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		e, _ := decodeEntry(rec)
		q.shared.counters.addDropped(e.Signal, e.Items, reason)
	}
}
