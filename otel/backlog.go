package otel

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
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

// A backlog is one log of a Store, and the deliver.Signal of it. Records that wait in a lane
// go into one request. Metrics use one lane, since receivers refuse samples that
// are older than what they have.
type backlog struct {
	store    *Store
	folder   string
	signal   wire.Signal // 0: it has what was put aside
	endpoint *deliver.Endpoint

	turn         atomic.Uint64 // picks the lane of data without a Batch
	items, bytes atomic.Int64  // of a request of several records at most
	asides       atomic.Int32  // requests that were put aside since the receiver took one
}

func newBacklog(s *Store, folder string) *backlog {
	b := &backlog{store: s, folder: folder, signal: signalOf(folder)}
	cfg := deliver.Config{
		Place: deliver.Place{Name: folder, URL: s.cfg.URL}, Root: s.cfg.Dir, FS: s.cfg.FS, Log: s.cfg.Log,
		Items: "items", MaxFlight: maxFlight, Merges: uint8(b.signal), Wait: waitOf, NoSearch: true,
	}
	if !b.isAside() {
		cfg.Log, cfg.Drain = cfg.Log.With("signal", b.signal.String()), s.cfg.Drain
	}
	if folder != folderOf(b.signal, "") {
		cfg.MaxFlight /= 8 // there may be many
	}
	b.endpoint = deliver.New(cfg, b, deliver.Settings{})
	b.items.Store(maxItems)
	b.configure(*s.settings.Load())
	return b
}

func (b *backlog) isAside() bool { return b.folder == asideFolder }

// configure replaces the settings, and forgets which requests were too large.
func (b *backlog) configure(to StoreSettings) {
	s := deliver.Settings{Capacity: 2 * wholeRoom, MaxItems: wholeRoom, MinBackoff: to.MinBackoff, MaxBackoff: to.MaxBackoff}
	if b.isAside() {
		s.MaxAge = keepFor
	}
	b.bytes.Store(maxJoined)
	b.endpoint.Configure(s)
}

// run opens the log, delivers until ctx is done, and then what is left.
func (b *backlog) run(ctx context.Context) {
	if b.endpoint.Open(ctx) == nil {
		return
	}
	defer b.endpoint.Close()
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var delivery sync.WaitGroup
	delivery.Go(func() { b.endpoint.Run(work) })
	<-ctx.Done()
	b.endpoint.Drain(func() error { return nil })
	cancel()
	delivery.Wait()
}

// take writes an entry to the log.
func (b *backlog) take(ctx context.Context, e entry) error {
	settings, now := b.store.settings.Load(), time.Now().UnixMilli()
	batch, batched := ctx.Value(batchKey{}).(Batch)
	if batch.MaxItems = cmp.Or(batch.MaxItems, math.MaxInt32); batched {
		b.items.Store(int64(batch.MaxItems))
	}
	if !batched || e.origin != "" { // such records are not joined
		batch.Number, batch.Wait = b.turn.Add(1), 0
	}
	if b.signal == wire.Metrics {
		batch.Number = 0
	}
	lanes := uint64(min(max(settings.Lanes, 1), math.MaxUint16))
	head := queue.Record{Lane: uint16(batch.Number % lanes), Lanes: uint16(lanes), MinTime: now, MaxTime: now + batch.Wait.Milliseconds()}
	return b.append(ctx, e.records(head, batch.MaxItems)...)
}

// append writes records to the log, once that is open.
func (b *backlog) append(ctx context.Context, recs ...queue.Record) error {
	if !b.endpoint.IsOpen() {
		select {
		case <-b.endpoint.Opened():
		case <-time.After(patience):
			return fmt.Errorf("%s %w", b.store.door.name, errNotStarted)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return b.endpoint.Append(recs...)
}

// Open returns which part of wholeRoom a record takes: see deliver.Signal.
func (b *backlog) Open(rec queue.Record) (room int, err error) {
	e, err := entryOf(rec)
	part := func(n int, of int64) int { return int(min((int64(n)*wholeRoom+of-1)/of, wholeRoom)) }
	return max(part(e.Items, b.items.Load()), part(len(e.Body), b.bytes.Load())), err
}

// Post gives records to the exporter as one request.
func (b *backlog) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	e := joined(recs)
	r := b.store.next.Post(e.origin.restore(ctx), e.Request)
	if r.Outcome != deliver.Taken {
		return b.judge(ctx, recs, try, r.Answer)
	}
	b.asides.Store(0)
	b.store.tally.sent(e.Request, r.Rejected)
	return r.Answer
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
