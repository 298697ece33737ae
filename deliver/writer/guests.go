package writer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

const (
	// maxRequestAge bounds the time in which a recorded request can be replayed.
	maxRequestAge = 5 * time.Minute

	// maxInboxBytes must exceed maxBatch, or the largest batch could never be completed.
	maxInboxBytes = 256 << 20 // of incomplete batches

	// maxGuestQueues bounds the open files and goroutines that peers can cause.
	maxGuestQueues = 200
)

// An inbox assembles the batches that peers send. It is safe for concurrent use.
type inbox struct {
	// store writes a complete batch to its guest queue.
	store func(context.Context, header, []queue.Record) error

	receiving sync.RWMutex // held for reading during a request

	mu      sync.Mutex // not held while a batch is stored
	streams map[string]*incomingStream
}

// An incomingStream is the receiving side of one handover stream.
type incomingStream struct {
	storing sync.Mutex // held while a fragment is added and its batch is stored
	stored  int        // number of the latest stored batch

	// These fields are guarded by inbox.mu, which is acquired after storing.
	batch  int    // number of the batch in data
	data   []byte // its fragments so far
	active time.Time
}

// expireStreams removes the state of inactive streams.
func (in *inbox) expireStreams(now time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()

	for _, s := range in.streams {
		// The sender has given up the batch after this time.
		if now.Sub(s.active) > callAttempts*callTimeout {
			s.data = nil
		}
	}

	// The number of the stored batch must outlive every request that could repeat it. A request is valid for
	// maxRequestAge before and after its time.
	maps.DeleteFunc(in.streams, func(_ string, s *incomingStream) bool {
		return now.Sub(s.active) > 2*maxRequestAge
	})
}

// ReceiveBacklog stores a part of a peer's backlog for the endpoint that find returns for a key.
// find may return nil. The caller must have checked that the sender is a member of the cluster.
func ReceiveBacklog(ctx context.Context, request []byte, find func(key string, needed bool) *Endpoint) error {
	h, fragment, err := decodeRequest(request)
	if err != nil {
		return err
	}
	if age := time.Since(time.UnixMilli(h.Sent)); age.Abs() > maxRequestAge {
		return fmt.Errorf("the request is %s old: check the clocks of the nodes", age.Round(time.Second))
	}

	qs := findSet(h.Queue, true, find)
	if qs == nil {
		return fmt.Errorf("there is no endpoint %.100q", h.Queue)
	}
	if err := qs.main.waitReady(ctx); err != nil {
		return err
	}

	qs.inbox.receiving.RLock()
	defer qs.inbox.receiving.RUnlock()

	// A repeated request waits here for the result of the first.
	s := qs.inbox.findStream(h.Stream)

	// This comes first. After a rejection, the sender would give the stored batch to a second peer.
	if s != nil && s.hasStored(h.Batch) {
		return nil // the response was lost
	}
	if err := qs.checkAccount(h); err != nil {
		return err
	}

	switch {
	case qs.stopping.Load(), qs.cfg.Cluster.isLeaving():
		return errors.New("this node is stopping too")
	case qs.quota.disk.Free() < int64(h.Total)+1 || qs.main.Stats().Degraded != nil:
		return errors.New("not enough disk space on this node")
	case s == nil && len(qs.listRunnersOf(guestRole)) >= qs.findGuestQueueLimit():
		return errors.New("this node holds too many backlogs")
	case h.Batch == 0:
		return nil
	}
	return qs.inbox.receiveFragment(ctx, h, fragment)
}

// findStream returns the stream with the given name, or nil.
func (in *inbox) findStream(name string) *incomingStream {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.streams[name]
}

// hasStored reports whether a batch is stored. It waits for one that is being stored.
func (s *incomingStream) hasStored(batch int) bool {
	s.storing.Lock()
	defer s.storing.Unlock()
	return batch > 0 && batch <= s.stored
}

// receiveFragment adds a fragment to its batch, and stores a complete batch. Different streams are
// stored in parallel.
func (in *inbox) receiveFragment(ctx context.Context, h header, fragment []byte) error {
	s := in.ensureStream(h.Stream)
	s.storing.Lock()
	defer s.storing.Unlock()
	if h.Batch <= s.stored {
		return nil
	}

	data, isComplete, err := in.addFragment(s, h, fragment)
	if !isComplete {
		return err
	}

	// After an error, the sender repeats only the last fragment. So the others stay until they expire.
	recs, err := decodeRecords(data)
	if err != nil {
		return err
	}
	if err := in.store(ctx, h, recs); err != nil {
		return err
	}

	s.stored = h.Batch
	in.releaseBatch(s)
	return nil
}

// addFragment adds a fragment to the batch of s, and returns the data of that batch.
func (in *inbox) addFragment(s *incomingStream, h header, fragment []byte) (data []byte, isComplete bool, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()

	buffered := len(fragment)
	for _, s := range in.streams {
		buffered += len(s.data)
	}

	if s.batch != h.Batch {
		s.batch = h.Batch
		s.data = nil
	}

	switch {
	case h.Offset > len(s.data):
		return nil, false, errors.New("an earlier fragment is missing")
	case buffered > maxInboxBytes:
		return nil, false, errors.New("too many backlogs are arriving at once")
	}

	// A repeated fragment overwrites its first copy.
	s.data = append(s.data[:h.Offset], fragment...)
	return s.data, len(s.data) >= h.Total, nil
}

// releaseBatch frees the batch of s, which counts towards maxInboxBytes until then.
func (in *inbox) releaseBatch(s *incomingStream) {
	in.mu.Lock()
	defer in.mu.Unlock()
	s.data = nil
}

// ensureStream returns the stream with the given name, and marks it as active. It creates a missing
// one.
func (in *inbox) ensureStream(name string) *incomingStream {
	in.mu.Lock()
	defer in.mu.Unlock()

	if in.streams == nil {
		in.streams = map[string]*incomingStream{}
	}
	if in.streams[name] == nil {
		in.streams[name] = &incomingStream{}
	}

	in.streams[name].active = time.Now()
	return in.streams[name]
}

// findSentUpTo returns the write time up to which the receiver may get the records of a batch twice.
func findSentUpTo(h header, recs []queue.Record) int64 {
	isUnknown := h.Tried == 0 && h.Batch == 1
	mayBeGivenUp := time.Since(time.UnixMilli(h.Sent)) > offerTimeout // another peer then has the batch too
	if len(recs) > 0 && (isUnknown || mayBeGivenUp) {
		return max(h.Tried, recs[len(recs)-1].Written)
	}
	return h.Tried
}

// storeGuestRecords appends records to the guest queue of their stream and syncs it.
func (qs *queueSet) storeGuestRecords(ctx context.Context, h header, recs []queue.Record) error {
	r, err := qs.side.ensureQueue(qs.side.nameGuestQueue(h.Stream), anyQueue, func() *queueRunner {
		qs.log.Info("taking over undelivered "+qs.cfg.Items+" of a peer", "node", h.Origin)
		return qs.newGuestQueue(h.Stream, h.Origin)
	})
	if err != nil {
		return err
	}

	if err := r.waitReady(ctx); err != nil {
		return err
	}

	// The coordinator of the tenant's own queue orders its guest queues, so that queue must exist.
	if r.tenantHash != "" && len(recs) > 0 {
		tenant := qs.readTenant(recs[0])
		r.tenant.Store(&tenant)

		own, err := qs.ensureSideQueue(tenant, anyQueue)
		if err != nil {
			return err
		}
		if err := own.waitReady(ctx); err != nil {
			return err
		}
	}

	r.InheritSent(findSentUpTo(h, recs))

	// After a failed sync, the sender repeats a batch that is in the queue already.
	if r.lastBatch != h.Batch {
		if err := r.appendRecords(recs, true); err != nil {
			return err
		}
		r.lastBatch = h.Batch
	}

	// The local queues must wait for these records before the sender stops announcing them.
	qs.findCoordinator(r).announceChange()

	// The sender deletes its copy after this response, so the records and the new directory
	// must survive a power cut.
	return errors.Join(r.Sync(), qs.cfg.FS.SyncDir(qs.root))
}
