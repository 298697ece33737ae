package writer

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/queue"
)

const (
	// callTimeout equals the time that a peer allows for a query. An offer has no records to sync, and a dead
	// peer must leave time to try the next one.
	callTimeout  = 10 * time.Second // of one fragment, including the sync of a batch
	offerTimeout = 2 * time.Second  // of the first, empty request to a peer

	// One retry recovers from a lost response. More would spend the time of the shutdown on one peer.
	callAttempts = 2

	// maxPeerErrors limits the peers that the error of a failed handover lists.
	maxPeerErrors = 3

	// earlyHandoverLag is the lag from which a queue is not expected to drain while the node leaves. By
	// default, samples may wait that long just to fill a request.
	earlyHandoverLag = 5 * time.Second
)

// A handover moves the records of some queues to peers. It is used by one goroutine, for which
// exportAll starts others.
type handover struct {
	set     *queueSet
	resumes map[*queueRunner]func() // of the suspended queues

	seeksCorrection bool // offers name the fault of this node's settings, so that peers with other ones qualify

	mu        sync.Mutex                       // guards the fields below during exportAll
	successor string                           // the peer that most recently stored records
	streams   map[*queueRunner]*outgoingStream // to successor
	items     int64                            // handed over so far
}

// An outgoingStream is the transfer of consecutive records of one queue to one guest queue.
type outgoingStream struct {
	header
	successor   string
	coordinator *coordinator // announces the handover; nil: the records are unordered
}

func newHandover(qs *queueSet) *handover {
	return &handover{
		set:     qs,
		streams: map[*queueRunner]*outgoingStream{},
		resumes: map[*queueRunner]func(){},
	}
}

// handOverEarly hands a backlog, and the records that follow it, to peers while the node still
// collects. It returns when ctx is done. The result continues the handover; it is nil if the queues
// deliver by themselves.
func (qs *queueSet) handOverEarly(ctx context.Context) *handover {
	if !qs.cfg.Cluster.canHandOver() {
		return nil
	}

	// Later, records that have only waited for a full request must not count.
	for lag := earlyHandoverLag; !qs.lagsBy(lag); lag = earlyHandoverLag + qs.findBatchWait() {
		if !backoff.Sleep(ctx, relayInterval) {
			return nil
		}
	}

	h := newHandover(qs)
	for {
		if err := h.exportToAny(qs.listRunnersOf(mainRole, guestRole, tenantRole)); err != nil {
			h.resumeQueues()
			return nil // handOverAll tries again, and reports the error
		}
		if !backoff.Sleep(ctx, relayInterval) {
			return h
		}
	}
}

// lagsBy reports whether an ordered queue has a record of that age.
func (qs *queueSet) lagsBy(age time.Duration) bool {
	return slices.ContainsFunc(qs.listRunnersOf(mainRole, guestRole, tenantRole), func(r *queueRunner) bool {
		return r.isReady() && !r.Head().IsZero() && time.Since(r.Head()) >= age
	})
}

func (qs *queueSet) findBatchWait() time.Duration {
	if qs.queue.Tenant == nil {
		return 0
	}
	return qs.settings.Load().BatchWait
}

// handOverAll hands all queues to peers at shutdown, and reports whether that has succeeded.
func (qs *queueSet) handOverAll(h *handover) bool {
	defer h.resumeQueues()
	h.suspendQueues(qs.listRunnersOf(mainRole, guestRole))

	for role := tenantRole; role <= quarantineRole; role++ {
		h.suspendQueues(qs.listRunnersOf(role)) // the earlier ones may have added queues
	}

	err := h.exportToAny(qs.listRunners())
	if h.items > 0 {
		qs.log.Info("handed undelivered "+qs.cfg.Items+" to a peer", "node", h.successor, qs.cfg.Items, h.items)
	}
	if err != nil {
		qs.log.Warn("no peer accepts the undelivered "+qs.cfg.Items, "err", err)
	}
	return err == nil
}

// exportToAny moves the records of queues to any peer.
func (h *handover) exportToAny(queues []*queueRunner) error {
	qs := h.set
	ctx, cancel := context.WithTimeout(qs.drainCtx, qs.cfg.Cluster.HandoverTimeout)
	defer cancel()

	return h.exportOrCorrect(ctx, queues, qs.main.coordinator.rankSuccessors())
}

// exportOrCorrect is like exportAll. If that fails and the settings of this node are wrong, it tries again
// for a peer that has corrected them.
func (h *handover) exportOrCorrect(ctx context.Context, queues []*queueRunner, successors []string) error {
	err := h.exportAll(ctx, slices.Clone(queues), successors)
	if err == nil || h.seeksCorrection {
		return err
	}

	// The queues may have sent nothing, and the failures of single tenants say nothing about the endpoint.
	route := &h.set.route
	if c, _ := route.loadContact(); !c.Failed.After(c.Accepted) && c.ProbeFailures == 0 {
		route.sendProbe(ctx, h.set.probe)
	}
	if route.loadFault() == account.NoFault {
		return err
	}

	h.seeksCorrection = true
	return h.exportAll(ctx, queues, successors)
}

// suspendQueues stops the delivery of queues until resumeQueues is called.
func (h *handover) suspendQueues(queues []*queueRunner) {
	isSkipped := func(r *queueRunner) bool { return h.resumes[r] != nil || !r.isReady() }
	queues = slices.DeleteFunc(slices.Clone(queues), isSkipped)

	resumes := make([]func(), len(queues))
	var wg supervise.Parallel
	for i, r := range queues {
		wg.Go(func() { resumes[i] = r.Suspend() })
	}
	wg.Wait()

	for i, r := range queues {
		h.resumes[r] = resumes[i]
	}
}

// resumeQueues continues the delivery of the suspended queues.
func (h *handover) resumeQueues() {
	for _, resume := range h.resumes {
		resume()
	}
}

// exportAll moves the records of queues to the first of successors that stores them, starting with
// the queue that has the oldest record. It prefers the most recently used peer.
//
// Tenants are independent, so their queues move in parallel. They precede the
// shared queues, which have their newer records.
func (h *handover) exportAll(ctx context.Context, queues []*queueRunner, successors []string) error {
	h.suspendQueues(queues)
	queues = slices.DeleteFunc(queues, func(r *queueRunner) bool { return h.resumes[r] == nil || r.isEmpty() })
	slices.SortStableFunc(queues, func(a, b *queueRunner) int { return a.Head().Compare(b.Head()) })

	if i := slices.Index(successors, h.successor); i > 0 {
		successors = slices.Concat(successors[i:], successors[:i])
	}

	peers := &successorList{names: successors}
	tenants, others := groupByTenant(queues)

	var failure atomic.Pointer[error]
	forEachInParallel(tenants, func(group []*queueRunner) {
		err := h.exportInOrder(ctx, group, peers)
		if err != nil {
			failure.Store(&err)
		}
	})
	if err := failure.Load(); err != nil {
		return *err
	}

	return h.exportInOrder(ctx, others, peers)
}

// exportInOrder moves the records of suspended queues, one queue after the other.
func (h *handover) exportInOrder(ctx context.Context, queues []*queueRunner, peers *successorList) error {
	for len(queues) > 0 {
		successor, err := peers.findBest()
		if err != nil {
			return err
		}

		err = h.exportQueue(ctx, queues[0], successor)
		if err != nil {
			// The remaining records go to the next peer, in a new stream. The stored batches are
			// acknowledged, so at most one batch is repeated.
			h.setStream(queues[0], nil)
			peers.remove(successor, err)
			continue
		}
		queues = queues[1:]
	}
	return nil
}

// findStream returns the stream of a queue, or nil.
func (h *handover) findStream(r *queueRunner) *outgoingStream {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.streams[r]
}

func (h *handover) setStream(r *queueRunner, s *outgoingStream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streams[r] = s
}

// exportQueue moves the records of a suspended queue to one peer.
func (h *handover) exportQueue(ctx context.Context, r *queueRunner, successor string) error {
	s := h.findStream(r)
	if s == nil || s.successor != successor {
		// Failing data stays out of the cluster's order, because its head would hold back all nodes.
		prefix := cmp.Or(r.tenantHash, orderedPrefix)
		if r.role >= seriesRole || r.unordered {
			prefix = unorderedPrefix
		}

		var err error
		s, err = h.openStream(ctx, r, successor, prefix)
		if err != nil {
			return err
		}
		h.setStream(r, s)
	}

	return r.Export(func(recs []queue.Record) error {
		err := h.sendBatch(ctx, s, recs)
		if err != nil { // the peer may have stored them
			r.InheritSent(recs[len(recs)-1].Written)
		}
		return err
	})
}

// openStream checks that a peer accepts the records of a queue, and returns a stream to it.
func (h *handover) openStream(ctx context.Context, r *queueRunner, successor, prefix string) (*outgoingStream, error) {
	qs := h.set
	s := &outgoingStream{
		successor: successor,
		Queue:     qs.qualify(qs.key),
		Stream:    (prefix + rand.Text())[:streamIDLength],
		Origin:    qs.cfg.Cluster.Self,
		Tried:     max(1, r.SentUpTo()),
	}
	if r.role == guestRole {
		s.Origin = r.label
	}
	if prefix != unorderedPrefix {
		s.coordinator = qs.findCoordinator(r)
	}

	// The empty request finds an unsuitable or dead peer quickly, and without the risk of a duplicate.
	return s, h.sendFragment(ctx, s, nil, offerTimeout)
}

// sendBatch returns nil once the successor has synced recs.
func (h *handover) sendBatch(ctx context.Context, s *outgoingStream, recs []queue.Record) error {
	data := encodeRecords(recs)
	s.Batch++
	s.Total = len(data)

	for s.Offset = 0; s.Offset < len(data); s.Offset += maxFragment {
		fragment := data[s.Offset:min(len(data), s.Offset+maxFragment)]
		if err := h.sendWithRetries(ctx, s, fragment); err != nil {
			return err
		}
	}

	items := countItems(recs)
	h.mu.Lock()
	h.successor = s.successor
	h.items += items
	h.mu.Unlock()

	qs := h.set
	qs.handedOver.Add(items)
	qs.lastHandover.Store(time.Now())
	if s.coordinator != nil {
		s.coordinator.recordHandover(s.successor, time.UnixMilli(max(1, recs[0].Written)))
	}
	return nil
}

// sendWithRetries calls sendFragment until it succeeds, at most callAttempts times.
func (h *handover) sendWithRetries(ctx context.Context, s *outgoingStream, fragment []byte) (err error) {
	// A retry is safe, because the peer recognises a batch that it has stored.
	for range callAttempts {
		err = h.sendFragment(ctx, s, fragment, callTimeout)
		if err == nil {
			return nil
		}
	}
	return err
}

// sendFragment sends one fragment of the current batch.
func (h *handover) sendFragment(ctx context.Context, s *outgoingStream, fragment []byte, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// A stream may outlast a reload, so each request has the current settings.
	qs := h.set
	settings := qs.settings.Load()
	s.Account = qs.buildOffer(settings, s.Stream)
	if !h.seeksCorrection {
		s.Account.Fault = account.NoFault
	}

	s.Destination = qs.qualify(settings.Destination)
	s.Sent = time.Now().UnixMilli()
	return qs.cfg.Cluster.Call(ctx, s.successor, encodeRequest(s.header, fragment))
}

func countItems(recs []queue.Record) (n int64) {
	for _, rec := range recs {
		n += int64(rec.Items)
	}
	return n
}
