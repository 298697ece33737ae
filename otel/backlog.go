package otel

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/order"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
)

const (
	maxFlight           = 16 << 20 // bytes that wait in the lanes of one backlog
	maxRecord           = 32 << 20 // bytes of a record; half the limit of package queue
	maxJoined           = 2 << 20  // bytes of a request of several records; half the default limit of gRPC
	maxItems            = 3000     // of such a request, unless a Batch sets another limit
	fullRequest         = 1 << 20  // size of a full request, in the units that Open returns
	quarantineRetention = 24 * time.Hour
)

// joinAbove is the number of queued requests from which spans and log records without a Batch are
// joined. A receiver that rejects a joined request does not report which of its parts it has
// stored.
const joinAbove = 256

// A backlog is one queue of a Store, and its deliver.Signal. Metrics use one lane, since receivers
// reject samples that are older than their newest.
type backlog struct {
	store    *Store
	dir      string
	signal   wire.Signal // 0 for the quarantine
	endpoint *writer.Endpoint
	bodies   memory.BufferPool // of joined requests

	laneCounter          atomic.Uint64          // picks the lane of data without a Batch
	itemLimit, byteLimit atomic.Int64           // of a request of several records
	quarantined          atomic.Int32           // requests quarantined since the receiver last accepted one
	batched              atomic.Bool            // data with a Batch has been appended
	behind               atomic.Bool            // joinAbove was exceeded since the queue was last empty
	origin               atomic.Pointer[origin] // of the latest accepted request, or else of the first one
}

func newBacklog(s *Store, dir string) *backlog {
	b := &backlog{store: s, dir: dir, signal: parseDirSignal(dir)}
	cfg := writer.Config{Dir: s.cfg.Dir, FS: s.cfg.FS, Log: s.cfg.Log, Items: "items", Drain: s.cfg.Drain, Cluster: s.cfg.Cluster}
	p := writer.Protocol{
		Signal: b, Queue: deliver.Config{MaxFlight: maxFlight, Merges: uint8(b.signal), Wait: remainingWait, NoSearch: true},
		SkipsDrain: b.isQuarantine(), Isolates: !b.isQuarantine(), Probe: b.sendProbe, Totals: func() deliver.Totals { return deliver.Totals{} },
	}
	if !b.isQuarantine() {
		cfg.Log = cfg.Log.With("signal", b.signal.String())
	}
	if dir != selectDir(b.signal, "") {
		p.Queue.MaxFlight /= 8 // there may be many
	}
	if !b.isQuarantine() && dir != selectDir(b.signal, "") {
		p.Tenant = hashOrigin
	}
	b.itemLimit.Store(maxItems)
	b.byteLimit.Store(maxJoined)
	b.endpoint = writer.NewEndpoint(cfg, b.buildSettings(*s.settings.Load()), s.quota, func(*writer.Endpoint) writer.Protocol { return p })
	return b
}

func (b *backlog) isQuarantine() bool { return b.dir == quarantineDir }

// hashOrigin returns the name of a record's tenant. An origin may contain secrets.
func hashOrigin(rec queue.Record) (tenant string, ok bool) {
	e, err := decodeEntry(rec)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(e.origin))), err == nil
}

// buildSettings returns the settings of the shared writer.
func (b *backlog) buildSettings(from StoreSettings) writer.Settings {
	url := cmp.Or(from.URL, b.store.cfg.URL)
	s := writer.Settings{
		Place:       deliver.Place{Name: b.dir, URL: url, MaxBytes: from.MaxBytes},
		Delivery:    deliver.Settings{Capacity: 2 * fullRequest, MaxItems: fullRequest, MinBackoff: from.MinBackoff, MaxBackoff: from.MaxBackoff},
		Destination: cmp.Or(from.Destination, writer.HashDestination(url, nil)),
	}
	switch {
	case b.isQuarantine():
		s.Delivery.MaxAge = quarantineRetention
	case b.signal == wire.Metrics && !b.store.cfg.Unordered:
		s.Order = order.ForSamples(time.Hour)
	}
	return s
}

// configure replaces the settings, and resets the size limit learnt from oversized requests.
func (b *backlog) configure(to StoreSettings) {
	b.byteLimit.Store(maxJoined)
	b.endpoint.Configure(b.buildSettings(to))
}

// run delivers until ctx is done, and then drains the queue.
func (b *backlog) run(ctx context.Context) { b.endpoint.Run(ctx, func() bool { return true }) }

// appendEntry writes an entry to the queue.
func (b *backlog) appendEntry(ctx context.Context, e entry) error {
	settings, now := b.store.settings.Load(), time.Now().UnixMilli()
	batch, batched := ctx.Value(batchKey{}).(Batch)
	if batch.MaxItems = cmp.Or(batch.MaxItems, math.MaxInt32); batched {
		b.itemLimit.Store(int64(batch.MaxItems))
		b.batched.Store(true)
	}
	if !batched || e.origin != "" { // such records are not joined
		batch.Number, batch.Wait = b.laneCounter.Add(1), 0
	}
	if b.signal == wire.Metrics {
		batch.Number = 0
	}
	lanes := uint64(min(max(settings.Lanes, 1), math.MaxUint16))
	head := queue.Record{Lane: uint16(batch.Number % lanes), Lanes: uint16(lanes), MinTime: now, MaxTime: now + batch.Wait.Milliseconds()}
	return b.endpoint.Append(ctx, e.encodeRecords(head, batch.MaxItems)...)
}

// Open returns the size of a record as a share of fullRequest: see deliver.Signal.
func (b *backlog) Open(rec queue.Record) (size int, err error) {
	e, err := decodeEntry(rec)
	if b.origin.Load() == nil {
		b.origin.Store(new(e.origin))
	}
	if !b.mayJoin() {
		return fullRequest, err
	}
	part := func(n int, of int64) int { return int(min((int64(n)*fullRequest+of-1)/of, fullRequest)) }
	return max(part(e.Items, b.itemLimit.Load()), part(len(e.Body), b.byteLimit.Load())), err
}

// mayJoin reports whether the next record may share a request with others.
func (b *backlog) mayJoin() bool {
	if b.signal == wire.Metrics || b.batched.Load() {
		return true
	}
	if n := b.endpoint.Stats().Records; n > joinAbove || n <= 1 {
		b.behind.Store(n > joinAbove)
	}
	return b.behind.Load()
}

// Post sends records to the exporter as one request.
func (b *backlog) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	e := joinRecordsInto(recs, b.bodies.Get)
	r := b.store.next.Post(e.origin.restoreContext(ctx), e.Request)
	if r.Size = len(e.Body); r.Outcome != deliver.Taken {
		return b.handleFailure(ctx, recs, try, r)
	}
	if b.quarantined.Store(0); e.origin != "" {
		b.origin.Store(new(e.origin))
	}
	b.store.counters.addSent(e.Request, r)
	if len(recs) > 1 { // after a failure the transport may still read the body
		b.bodies.Put(e.Body)
	}
	return r.Answer
}

// sendProbe sends a request without items to the exporter.
func (b *backlog) sendProbe(ctx context.Context) deliver.Answer {
	if o := b.origin.Load(); o != nil {
		ctx = o.restoreContext(ctx)
	}
	return b.store.next.Post(ctx, wire.Request{Signal: cmp.Or(b.signal, wire.Traces)}).Answer
}

// Cut returns each of several records as a piece, or the halves of one.
func (b *backlog) Cut(recs []queue.Record) (pieces []deliver.Piece, err error) {
	if len(recs) == 1 {
		recs = joinRecords(recs).encodeRecords(recs[0], int(recs[0].Items)-1)
	}
	for _, rec := range recs {
		pieces = append(pieces, deliver.Piece{Series: uint64(rec.Lane), Time: rec.MinTime, Of: rec})
	}
	return pieces, nil
}

// Join combines pieces of a request into one record.
func (b *backlog) Join(pieces []deliver.Piece) queue.Record {
	recs := make([]queue.Record, len(pieces))
	for i, p := range pieces {
		recs[i] = p.Of.(queue.Record)
	}
	return joinRecords(recs).encodeRecord(recs[0])
}

// Name describes a piece without decoding it.
func (b *backlog) Name(p deliver.Piece) string {
	e, _ := decodeEntry(p.Of.(queue.Record))
	return fmt.Sprintf("%s of %s, %d items", e.Signal, time.UnixMilli(p.Time).Format(time.RFC3339), e.Items)
}

// Dropped counts dropped records.
func (b *backlog) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		e, _ := decodeEntry(rec)
		b.store.counters.addDropped(e.Signal, e.Items, reason)
	}
}
