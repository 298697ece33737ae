package writer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

const (
	// maxRequestAge bounds the time in which a recorded request can be replayed.
	maxRequestAge = 5 * time.Minute

	maxInboxBytes  = 256 << 20 // of incomplete batches
	maxGuestQueues = 200
)

// An inbox assembles the batches that peers send. It is safe for concurrent use.
type inbox struct {
	// store writes a complete batch to its guest queue.
	store func(context.Context, header, []queue.Record) error

	mu      sync.Mutex // held while a batch is stored
	streams map[string]*incomingStream
}

// An incomingStream is the receiving side of one handover stream.
type incomingStream struct {
	stored int    // number of the latest stored batch
	batch  int    // number of the batch in data
	data   []byte // its fragments so far
	active time.Time
}

// expireStreams removes the state of inactive streams.
func (in *inbox) expireStreams(now time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()

	for _, s := range in.streams {
		if now.Sub(s.active) > callAttempts*callTimeout {
			s.data = nil
		}
	}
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

	e := find(h.Queue, true)
	if e == nil {
		return fmt.Errorf("there is no endpoint %.100q", h.Queue)
	}
	if err := e.WaitOpen(ctx); err != nil {
		return err
	}

	e.inbox.mu.Lock()
	defer e.inbox.mu.Unlock()

	s := e.inbox.streams[h.Stream]
	switch {
	case s != nil && h.Batch > 0 && h.Batch <= s.stored:
		return nil // the response was lost
	case !e.settings.Load().accepts(h):
		return fmt.Errorf("the endpoint %.100q has a different URL or tenant", h.Queue)
	case e.stopping.Load(), e.cfg.Cluster.isLeaving():
		return errors.New("this node is stopping too")
	case e.quota.disk.Free() < int64(h.Total)+1 || e.main.Stats().Degraded != nil:
		return errors.New("not enough disk space on this node")
	case s == nil && len(e.listRunnersOf(guestRole)) >= maxGuestQueues:
		return errors.New("this node holds too many backlogs")
	case h.Batch == 0:
		return nil
	}
	return e.inbox.addFragmentLocked(ctx, h, fragment)
}

// accepts reports whether the records of a stream may be sent to the receiver of s.
func (s *Settings) accepts(h header) bool {
	hasSameTenant := h.Tenant != "" && h.Tenant == s.Tenant
	return h.Destination == s.Destination || hasSameTenant
}

// addFragmentLocked adds a fragment to its batch, and stores a complete batch.
// The caller holds in.mu.
func (in *inbox) addFragmentLocked(ctx context.Context, h header, fragment []byte) error {
	buffered := len(fragment)
	for _, s := range in.streams {
		buffered += len(s.data)
	}

	s := in.ensureStreamLocked(h.Stream)
	s.active = time.Now()
	if s.batch != h.Batch {
		s.batch = h.Batch
		s.data = nil
	}

	switch {
	case h.Offset > len(s.data):
		return errors.New("an earlier fragment is missing")
	case buffered > maxInboxBytes:
		return errors.New("too many backlogs are arriving at once")
	}

	s.data = append(s.data[:h.Offset], fragment...)
	if len(s.data) < h.Total {
		return nil
	}

	recs, err := decodeRecords(s.data)
	s.data = nil
	if err != nil {
		return err
	}
	if err := in.store(ctx, h, recs); err != nil {
		return err
	}
	s.stored = h.Batch
	return nil
}

// ensureStreamLocked returns the stream with the given name. It creates a missing one. The caller
// holds in.mu.
func (in *inbox) ensureStreamLocked(name string) *incomingStream {
	if in.streams == nil {
		in.streams = map[string]*incomingStream{}
	}
	if in.streams[name] == nil {
		in.streams[name] = &incomingStream{}
	}
	return in.streams[name]
}

// storeGuestRecords appends records to the guest queue of their stream and syncs it.
func (e *Endpoint) storeGuestRecords(ctx context.Context, h header, recs []queue.Record) error {
	r, err := e.side.ensureQueue(e.side.nameGuestQueue(h.Stream), func() *queueRunner {
		e.log.Info("taking over undelivered "+e.cfg.Items+" of a peer", "node", h.Origin)
		return e.newGuestQueue(h.Stream, h.Origin)
	})
	if err != nil {
		return err
	}

	if err := r.waitReady(ctx); err != nil {
		return err
	}
	if r.tenantHash != "" && len(recs) > 0 {
		tenant, _ := e.protocol.Tenant(recs[0])
		own, err := e.ensureTenantQueue(tenant)
		if err != nil {
			return err
		}
		own.appended.Store(time.Now()) // its coordinator is needed, so it is not idle
	}
	if err := r.appendRecords(recs, true); err != nil {
		return err
	}

	// The local queues must wait for these records before the sender stops announcing them.
	e.findCoordinator(r.tenantHash).announceChange()

	return errors.Join(r.Sync(), e.cfg.FS.SyncDir(e.cfg.Dir))
}
