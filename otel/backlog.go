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
	maxFlight = 16 << 20       // bytes that wait in the lanes of one backlog
	maxRecord = 32 << 20       // bytes of a record; the log takes twice as much
	maxJoined = 2 << 20        // bytes of a request of several records: half of what gRPC takes by default
	maxItems  = 3000           // of such a request, unless a Batch says otherwise
	wholeRoom = 1 << 20        // a full request, in the parts that Open counts
	keepFor   = 24 * time.Hour // requests that were put aside
)

// joinAbove is the number of queued requests from which spans and log records without a Batch are
// joined. A receiver that rejects a joined request does not say which of its parts it has stored.
const joinAbove = 256

// A backlog is one queue of a Store, and its deliver.Signal. Metrics use one lane, since receivers
// reject samples that are older than their newest.
type backlog struct {
	store    *Store
	folder   string
	signal   wire.Signal // 0: it has the requests that were put aside
	endpoint *writer.Endpoint
	bodies   memory.BufferPool // of joined requests

	turn         atomic.Uint64          // picks the lane of data without a Batch
	items, bytes atomic.Int64           // maximum of a request of several records
	asides       atomic.Int32           // requests that were put aside since the receiver accepted one
	batched      atomic.Bool            // a processor has asked for batches
	behind       atomic.Bool            // joinAbove was exceeded since the queue was last empty
	origin       atomic.Pointer[origin] // of the latest accepted request, or else of the first one
}

func newBacklog(s *Store, folder string) *backlog {
	b := &backlog{store: s, folder: folder, signal: signalOf(folder)}
	cfg := writer.Config{Dir: s.cfg.Dir, FS: s.cfg.FS, Log: s.cfg.Log, Items: "items", Drain: s.cfg.Drain, Cluster: s.cfg.Cluster}
	p := writer.Protocol{
		Signal: b, Queue: deliver.Config{MaxFlight: maxFlight, Merges: uint8(b.signal), Wait: waitOf, NoSearch: true},
		SkipsDrain: b.isAside(), Isolates: !b.isAside(), Probe: b.probe, Totals: func() deliver.Totals { return deliver.Totals{} },
	}
	if !b.isAside() {
		cfg.Log = cfg.Log.With("signal", b.signal.String())
	}
	if folder != folderOf(b.signal, "") {
		p.Queue.MaxFlight /= 8 // there may be many
	}
	if !b.isAside() && folder != folderOf(b.signal, "") {
		p.Tenant = hashOrigin
	}
	b.items.Store(maxItems)
	b.bytes.Store(maxJoined)
	b.endpoint = writer.NewEndpoint(cfg, b.buildSettings(*s.settings.Load()), s.quota, func(*writer.Endpoint) writer.Protocol { return p })
	return b
}

func (b *backlog) isAside() bool { return b.folder == asideFolder }

// hashOrigin returns the name of a record's tenant. An origin may contain secrets.
func hashOrigin(rec queue.Record) (tenant string, ok bool) {
	e, err := entryOf(rec)
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(e.origin))), err == nil
}

// buildSettings returns the settings of the shared writer.
func (b *backlog) buildSettings(from StoreSettings) writer.Settings {
	url := cmp.Or(from.URL, b.store.cfg.URL)
	s := writer.Settings{
		Place:       deliver.Place{Name: b.folder, URL: url, MaxBytes: from.MaxBytes},
		Delivery:    deliver.Settings{Capacity: 2 * wholeRoom, MaxItems: wholeRoom, MinBackoff: from.MinBackoff, MaxBackoff: from.MaxBackoff},
		Destination: cmp.Or(from.Destination, writer.HashDestination(url, nil)),
	}
	switch {
	case b.isAside():
		s.Delivery.MaxAge = keepFor
	case b.signal == wire.Metrics && !b.store.cfg.Unordered:
		s.Order = order.ForSamples(time.Hour)
	}
	return s
}

// configure replaces the settings, and forgets which requests were too large.
func (b *backlog) configure(to StoreSettings) {
	b.bytes.Store(maxJoined)
	b.endpoint.Configure(b.buildSettings(to))
}

// run delivers until ctx is done, and then the rest.
func (b *backlog) run(ctx context.Context) { b.endpoint.Run(ctx, func() bool { return true }) }

// take writes an entry to the log.
func (b *backlog) take(ctx context.Context, e entry) error {
	settings, now := b.store.settings.Load(), time.Now().UnixMilli()
	batch, batched := ctx.Value(batchKey{}).(Batch)
	if batch.MaxItems = cmp.Or(batch.MaxItems, math.MaxInt32); batched {
		b.items.Store(int64(batch.MaxItems))
		b.batched.Store(true)
	}
	if !batched || e.origin != "" { // such records are not joined
		batch.Number, batch.Wait = b.turn.Add(1), 0
	}
	if b.signal == wire.Metrics {
		batch.Number = 0
	}
	lanes := uint64(min(max(settings.Lanes, 1), math.MaxUint16))
	head := queue.Record{Lane: uint16(batch.Number % lanes), Lanes: uint16(lanes), MinTime: now, MaxTime: now + batch.Wait.Milliseconds()}
	return b.endpoint.Append(ctx, e.records(head, batch.MaxItems)...)
}

// Open returns the part of wholeRoom that a record takes: see deliver.Signal.
func (b *backlog) Open(rec queue.Record) (room int, err error) {
	e, err := entryOf(rec)
	if b.origin.Load() == nil {
		b.origin.Store(new(e.origin))
	}
	if !b.mayJoin() {
		return wholeRoom, err
	}
	part := func(n int, of int64) int { return int(min((int64(n)*wholeRoom+of-1)/of, wholeRoom)) }
	return max(part(e.Items, b.items.Load()), part(len(e.Body), b.bytes.Load())), err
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

// Post gives records to the exporter as one request.
func (b *backlog) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	e := joinRecords(recs, b.bodies.Get)
	r := b.store.next.Post(e.origin.restore(ctx), e.Request)
	if r.Size = len(e.Body); r.Outcome != deliver.Taken {
		return b.judge(ctx, recs, try, r)
	}
	if b.asides.Store(0); e.origin != "" {
		b.origin.Store(new(e.origin))
	}
	b.store.tally.sent(e.Request, r)
	if len(recs) > 1 { // after a failure the transport may still read the body
		b.bodies.Put(e.Body)
	}
	return r.Answer
}

// probe gives the exporter a request without items.
func (b *backlog) probe(ctx context.Context) deliver.Answer {
	if o := b.origin.Load(); o != nil {
		ctx = o.restore(ctx)
	}
	return b.store.next.Post(ctx, wire.Request{Signal: cmp.Or(b.signal, wire.Traces)}).Answer
}

// Cut returns each of several records as a piece, or the halves of one.
func (b *backlog) Cut(recs []queue.Record) (pieces []deliver.Piece, err error) {
	if len(recs) == 1 {
		recs = joined(recs).records(recs[0], int(recs[0].Items)-1)
	}
	for _, rec := range recs {
		pieces = append(pieces, deliver.Piece{Series: uint64(rec.Lane), Time: rec.MinTime, Of: rec})
	}
	return pieces, nil
}

// Join returns one record of pieces of a request.
func (b *backlog) Join(pieces []deliver.Piece) queue.Record {
	recs := make([]queue.Record, len(pieces))
	for i, p := range pieces {
		recs[i] = p.Of.(queue.Record)
	}
	return joined(recs).record(recs[0])
}

// Name says what is known of a piece without decoding it.
func (b *backlog) Name(p deliver.Piece) string {
	e, _ := entryOf(p.Of.(queue.Record))
	return fmt.Sprintf("%s of %s, %d items", e.Signal, time.UnixMilli(p.Time).Format(time.RFC3339), e.Items)
}

// Dropped counts records that are given up.
func (b *backlog) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		e, _ := entryOf(rec)
		b.store.tally.dropped(e.Signal, e.Items, reason)
	}
}
