package remote

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/order"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/metrics/remote/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// An endpoint is one receiver. It writes samples to the log that the engine delivers.
//
//	append ─► open blocks ─► commit ─► log ─► deliver.Endpoint
//
// Any goroutine may call append and commit. run starts the others.
//
// Order is kept link by link: blocks of a lane are sealed in the order in which
// they were filled, whoever has the token commits them in that order, and the
// engine sends what is in a lane in the order of the log.
//
// Invariant: a field below mu is read and written with mu held; mu is never
// held over disk or network, nor over the compression of more than a hundred
// kilobytes.
type endpoint struct {
	*writer.Endpoint
	key          string
	config       atomic.Pointer[Endpoint]
	metrics      *metrics
	version      versionState
	listMetadata func() []telemetry.Metadata

	dataPending chan struct{} // signal: there is something to commit
	commitNow   chan struct{} // signal: there is enough to commit at once
	auditFailed atomic.Bool   // an audit has found something, and it was said

	commitToken chan struct{} // holds one token: who has it commits
	commitBuf   commitBuffer  // of who has the token
	commits     commitTimes

	mu      sync.Mutex
	blocks  blockSet
	copies  []*batchCopy
	stopped bool
}

const (
	commitAfter = 250 * time.Millisecond // longest time that a sample is in memory only
	maxPending  = 64 << 20               // bytes of samples that wait for a commit
	auditEvery  = 512                    // pieces of blocks, of which one is checked: less than 1 % of the work
)

// errBusy says that the disk, or a log that cannot be opened, is behind.
var errBusy = errors.New("too many samples wait for the disk")

// newEndpoint returns an endpoint that accepts samples and does not send yet.
func (w *Writer) newEndpoint(shared *writer.Endpoint, c Endpoint) *endpoint {
	e := &endpoint{
		Endpoint:     shared,
		key:          c.toPlace().Key(),
		listMetadata: w.listMetadata,
		dataPending:  make(chan struct{}, 1),
		commitNow:    make(chan struct{}, 1),
		commitToken:  make(chan struct{}, 1),
		blocks:       newBlockSet(c.Queue.MinLanes, auditEvery),
	}
	e.config.Store(&c)
	e.metrics = newMetrics(e)
	return e
}

// buildSettings returns the settings of the shared writer for c.
func buildSettings(c Endpoint) writer.Settings {
	q := c.Queue
	return writer.Settings{
		Place: c.toPlace(),
		Delivery: deliver.Settings{
			Capacity: q.Capacity, MaxItems: q.MaxSamples, MinBackoff: q.MinBackoff, MaxBackoff: q.MaxBackoff, MaxAge: q.SampleMaxAge,
		},
		HTTP:        c.buildClientConfig(),
		Order:       order.ForSamples(c.Window),
		Destination: writer.HashDestination(c.URL, c.Headers, writer.FindUsername(c.HTTP)),
	}
}

// Protocol implements writer.Handler.
func (e *endpoint) Protocol() writer.Protocol {
	return writer.Protocol{
		Signal: e, Queue: deliver.Config{Merges: wire.KindWrite1}, Probe: e.probe, Totals: e.metrics.readTotals,
		Run: e.run, Flush: func() error { return e.commit(context.Background()) }, Stop: e.stop,
	}
}

// Configure implements writer.Handler.
func (e *endpoint) Configure(c Endpoint) {
	if old := e.config.Swap(&c); !equalIgnoringRules(*old, c) {
		e.version.reset()
	}
	e.setLanes(max(c.Queue.MinLanes, min(e.laneCount(), c.Queue.MaxLanes)))
}

// laneCount returns the number of lanes that samples are written for now.
// Delivery may still be at records of another number.
func (e *endpoint) laneCount() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.blocks.open)
}

// setLanes changes the number of lanes for what is appended from now on.
func (e *endpoint) setLanes(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.blocks.setLanes(n)
}

// appendBatch encodes b. The tables of st are locked for reading.
func (e *endpoint) appendBatch(st *state, b *telemetry.Batch) error {
	cfg := e.config.Load()
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.stopped:
		return errStopped
	case e.blocks.pending > maxPending:
		e.metrics.droppedSamples.WithLabelValues("full").Add(float64(len(b.Samples)))
		return errBusy
	}
	before := e.blocks.pending
	enc := newEncoder(e, st, cfg, int(b.Key%uint64(len(e.blocks.open))))
	enc.addLocked(b)
	if before == 0 && e.blocks.pending > 0 {
		notify(e.dataPending)
	}
	if len(e.blocks.sealed) >= maxSealed {
		notify(e.commitNow)
	}
	return nil
}

// notify wakes the other side, at the latest when it looks again.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
