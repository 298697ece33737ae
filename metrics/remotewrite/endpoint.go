package remotewrite

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// An endpoint encodes samples for one receiver and writes them to the queue that package deliver
// sends from.
//
//	appendBatch ─► open blocks ─► commit ─► queue ─► deliver.Endpoint
//
// Any goroutine may call appendBatch and commit. run starts the background work.
//
// Each stage preserves order: the blocks of a lane are sealed in the order in which they were
// filled, the holder of the commit token commits them in that order, and each lane is sent in queue
// order.
//
// Invariant: mu guards the fields below it. It is never held during disk or network I/O, or while
// compressing more than a hundred kilobytes.
type endpoint struct {
	*writer.Endpoint
	key          string
	config       atomic.Pointer[Endpoint]
	metrics      *metrics
	version      versionState
	listMetadata func() map[string][]telemetry.Metadata // by tenant; "": none

	tenants         *tenantCounters
	replicas        replicaDetector
	births          *writer.BirthLog
	rejectionLogged syncs.AtomicTime

	dataPending chan struct{} // signals that there is data to commit
	commitNow   chan struct{} // signals that the commit should not wait
	auditFailed atomic.Bool   // an audit has failed, and the failure was logged

	commitToken chan struct{} // semaphore of size 1, held during a commit
	commitBuf   commitBuffer  // guarded by commitToken
	commits     commitTimes
	flushes     flushTimes

	mu        sync.Mutex
	blocks    blockSet // of the samples without a tenant
	ofTenants blockSet
	copies    []*batchCopy
	stopped   bool
}

const (
	commitAfter = 250 * time.Millisecond // longest time that a sample is in memory only
	maxPending  = 64 << 20               // bytes of samples that wait for a commit
	auditEvery  = 512                    // one in this many pieces is verified, which adds less than 1 % of work
)

// errBusy is returned above maxPending, when the disk is too slow or the queue cannot be opened.
var errBusy = errors.New("too many samples are waiting to be written to disk")

// newEndpoint returns an endpoint that accepts samples and does not send yet.
func (w *Writer) newEndpoint(shared *writer.Endpoint, c Endpoint) *endpoint {
	e := &endpoint{
		Endpoint:    shared,
		key:         c.toPlace().Key(),
		dataPending: make(chan struct{}, 1),
		commitNow:   make(chan struct{}, 1),
		commitToken: make(chan struct{}, 1),
		blocks:      newBlockSet(c.Queue.MinLanes, auditEvery),
		ofTenants:   newBlockSet(1, tenantAuditEvery),
		tenants:     newTenantCounters(),
		births:      &w.births,
	}
	e.ofTenants.tenants = newTenantBlocks()
	e.listMetadata = func() map[string][]telemetry.Metadata { return w.listMetadata(e) }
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
			Capacity:   q.Capacity,
			MaxItems:   q.MaxSamples,
			MaxSenders: q.MaxLanes,
			MinBackoff: q.MinBackoff,
			MaxBackoff: q.MaxBackoff,
			MaxAge:     q.SampleMaxAge,
		},
		HTTP:        c.buildClientConfig(),
		BatchWait:   q.BatchDeadline,
		Order:       order.ForSamples(c.Window),
		Destination: writer.HashDestination(c.URL, c.Headers, writer.FindUsername(c.HTTP)),
		Account:     c.describeAccount(),

		IsIdempotent: true, // a series has one value at a time
	}
}

// Protocol implements writer.Handler.
func (e *endpoint) Protocol() writer.Protocol {
	return writer.Protocol{
		Signal: e,
		Queue:  deliver.Config{Merges: wire.KindWrite1, Splitter: splitter{}, Wait: e.chooseWait, FindNew: e.births.FindNew},
		Probe:  func(ctx context.Context) deliver.Answer { return e.probe(ctx, "") },
		Totals: e.metrics.readTotals,
		Run:    e.run,
		Flush:  func() error { return e.commit(context.Background()) },
		Stop:   e.stop,

		Separate: e.separateReplicas,
		Tenants:  e.describeTenantRecords(),
	}
}

// Configure implements writer.Handler.
func (e *endpoint) Configure(c Endpoint) {
	old := e.config.Swap(&c)
	if !equalIgnoringRules(*old, c) {
		e.version.reset()
	}
	if c.ClusterLabel != old.ClusterLabel || c.ReplicaLabel != old.ReplicaLabel {
		e.replicas.hasMany.Store(true) // the present series were examined for other labels
	}

	e.setLanes(max(c.Queue.MinLanes, min(e.laneCount(), c.Queue.MaxLanes)))

	// setLanes has waited for any append that uses the old limit.
	if c.MaxTenants > old.MaxTenants {
		e.tenants.endProblem(tooManyTenants)
	}
}

// laneCount returns the number of lanes for new samples. Records being delivered may have a
// different number.
func (e *endpoint) laneCount() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.blocks.open)
}

// setLanes changes the number of lanes for new samples.
func (e *endpoint) setLanes(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.blocks.setLanes(n)
}

// appendBatch encodes b. The caller must hold the read locks of st.
func (e *endpoint) appendBatch(st *state, b *telemetry.Batch) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	switch {
	case e.stopped:
		return errStopped
	case e.countPendingLocked() > maxPending:
		e.metrics.droppedSamples.WithLabelValues("full").Add(float64(len(b.Samples)))
		return errBusy
	}

	defer e.scheduleCommitLocked(e.countPendingLocked())
	enc := newEncoder(e, st, e.config.Load(), int(b.Key%uint64(len(e.blocks.open))))
	if st.hasTenantsLocked() {
		e.encodeByTenant(&enc, b, &e.ofTenants)
	} else {
		enc.addLocked(b)
	}
	return nil
}

// countPendingLocked returns the bytes that wait for a commit. The caller must hold e.mu.
func (e *endpoint) countPendingLocked() int { return e.blocks.pending + e.ofTenants.pending }

// scheduleCommitLocked signals new data to the commit loop. before is the earlier number of pending
// bytes. The caller must hold e.mu.
func (e *endpoint) scheduleCommitLocked(before int) {
	if before == 0 && e.countPendingLocked() > 0 {
		syncs.Notify(e.dataPending)
	}
	if len(e.blocks.sealed)+len(e.ofTenants.sealed) >= maxSealed {
		syncs.Notify(e.commitNow)
	}
}
