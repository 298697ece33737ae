package writer

import (
	"context"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
)

const (
	tenantsSuffix = ".tenants"
	tenantSuffix  = ".tenant" // no queue's directory has a name with a dot
	guestsSuffix  = ".guests"
	guestSuffix   = ".guest"
	guestInfix    = "-from-" // between the endpoint's key and the ID in a guest queue's name
	apartSuffix   = ".apart" // the side queue of versions up to 0.4.0

	// idleQueueTTL is the time after the last append at which an empty side queue is removed. With a much
	// shorter time, a queue would be removed and created again between two scrapes.
	idleQueueTTL = time.Minute
)

// escapeName makes a string part of a file name without dots.
func escapeName(s string) string { return strings.ReplaceAll(url.PathEscape(s), ".", "%2E") }

// formatTenantMarker returns the name of the file that marks a tenant's queue.
func formatTenantMarker(tenant string) string { return "of " + escapeName(tenant) + tenantSuffix }

// parseTenantMarker is the inverse of formatTenantMarker.
func parseTenantMarker(name string) (tenant string, ok bool) {
	name, hasPrefix := strings.CutPrefix(name, "of ")
	name, hasSuffix := strings.CutSuffix(name, tenantSuffix)
	tenant, err := url.PathUnescape(name)
	return tenant, hasPrefix && hasSuffix && err == nil
}

// formatGuestMarker returns the name of the file that marks a guest queue.
func formatGuestMarker(id, origin string) string {
	// Escaping may triple the origin, and a file name has at most 255 bytes.
	return id + " " + escapeName(strings.ToValidUTF8(origin[:min(len(origin), 70)], "")) + guestSuffix
}

// parseGuestMarker is the inverse of formatGuestMarker.
func parseGuestMarker(name string) (id, origin string, ok bool) {
	name, hasSuffix := strings.CutSuffix(name, guestSuffix)
	id, name, hasOrigin := strings.Cut(name, " ")
	origin, err := url.PathUnescape(name)
	return id, origin, hasSuffix && hasOrigin && err == nil
}

// createMarker creates an empty file that survives a power cut.
func createMarker(disk vfs.FS, name string) error {
	dir := path.Dir(name)
	if err := disk.MkdirAll(dir); err != nil {
		return err
	}

	f, err := disk.Create(name, false)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), disk.SyncDir(dir))
}

// sideQueues holds the queues of a set other than the main one. It creates and
// removes them together with their markers. It is safe for concurrent use.
type sideQueues struct {
	key        string // of the endpoint
	mainDir    string // of the main queue
	disk       vfs.FS
	log        *slog.Logger
	quota      *Quota
	maxTenants int32 // limit of quota.tenantQueues
	settings   *atomic.Pointer[Settings]

	// mu guards changes of the fields below it, and is held during disk I/O. A queue is created with a
	// read lock and the element of creating that its name selects.
	mu       sync.RWMutex
	creating [64]sync.Mutex
	adding   sync.Mutex // held while a queue is added to queues
	queues   atomic.Pointer[[]*queueRunner]
	retired  atomic.Pointer[deliver.Status] // the totals of removed queues
	frozen   bool                           // no queue may be added any more
}

func (s *sideQueues) nameTenantQueue(tenant string) string { return s.key + tenantInfix + tenant }

func (s *sideQueues) nameGuestQueue(id string) string { return s.key + guestInfix + id }

// list returns the queues. The caller must not modify the result.
func (s *sideQueues) list() []*queueRunner {
	if queues := s.queues.Load(); queues != nil {
		return *queues
	}
	return nil
}

// loadRetired returns the totals of the removed queues.
func (s *sideQueues) loadRetired() deliver.Status {
	if totals := s.retired.Load(); totals != nil {
		return *totals
	}
	return deliver.Status{}
}

// addRecovered starts a queue that an earlier process has left.
func (s *sideQueues) addRecovered(r *queueRunner) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if r.role == tenantRole {
		s.quota.tenantQueues.Add(1)
	}
	r.loadFailsAlone(s.disk)
	s.startQueueLocked(r)
}

// findQueue returns the queue with the given name, or nil.
func (s *sideQueues) findQueue(name string) *queueRunner {
	for _, r := range s.list() {
		if r.name == name {
			return r
		}
	}
	return nil
}

// findTenantQueue returns the queue of a tenant, or nil.
func (s *sideQueues) findTenantQueue(tenant string) *queueRunner {
	return s.findQueue(s.nameTenantQueue(tenant))
}

// errTooManyTenants means that the Quota allows no more tenant queues.
var errTooManyTenants = errors.New("too many tenants have queues of their own")

// hasRoomFor reports whether a tenant has a queue, or can get one within limit.
func (s *sideQueues) hasRoomFor(tenant string, limit int32) bool {
	return s.quota.tenantQueues.Load() < min(limit, s.maxTenants) || s.findTenantQueue(tenant) != nil
}

// ensureQueue returns the queue with the given name, which may not be open yet. It creates a missing one,
// but that of a tenant only if fewer than maxTenants have one. Different queues are created in parallel.
func (s *sideQueues) ensureQueue(name string, maxTenants int32, create func() *queueRunner) (*queueRunner, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if r := s.findQueue(name); r != nil {
		r.appended.Store(time.Now()) // it must not be removed as idle before the caller has used it
		return r, nil
	}

	creating := &s.creating[crc32.ChecksumIEEE([]byte(name))%uint32(len(s.creating))]
	creating.Lock()
	defer creating.Unlock()

	// Another caller may have created the queue while this one waited for the lock.
	if r := s.findQueue(name); r != nil {
		return r, nil
	}
	if s.frozen {
		return nil, ErrStopped
	}

	r := create()
	if r.role == tenantRole && !s.quota.tryAddTenantQueue(maxTenants) {
		return nil, errTooManyTenants
	}

	// The marker precedes the queue, because the next process finds side queues only by their markers.
	err := createMarker(s.disk, r.marker)
	if err != nil {
		if r.role == tenantRole {
			s.quota.tenantQueues.Add(-1)
		}
		return nil, err
	}

	r.storeFailsAlone(s.disk)
	s.startQueueLocked(r)
	return r, nil
}

// startQueueLocked opens and starts a queue. The caller holds s.mu, at least for reading.
func (s *sideQueues) startQueueLocked(r *queueRunner) {
	s.adding.Lock()
	s.queues.Store(new(append(slices.Clone(s.list()), r)))
	s.adding.Unlock()
	r.Configure(s.settings.Load().Delivery) // a reload may have missed it

	// The lock of the main queue covers the side queues, so the first attempt usually succeeds.
	once, cancel := context.WithCancel(r.ctx)
	cancel()
	if r.open(once) {
		close(r.ready)
		r.startDelivery()
		return
	}

	r.running.Go(func() {
		if r.open(r.ctx) {
			close(r.ready)
			r.startDelivery()
		}
	})
}

// freeze makes ensureQueue fail instead of creating a queue.
func (s *sideQueues) freeze() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frozen = true
}

// removeIdleQueues closes and deletes the queues that are empty and unused.
func (s *sideQueues) removeIdleQueues(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, r := range s.list() {
		if now.Sub(r.appended.Load()) < idleQueueTTL || !s.isDrained(r) || !r.rejectAppendsIfEmpty() {
			continue
		}

		r.stopDelivery()
		r.coordinator.sendFinalMessage()
		r.close()
		s.removeQueueLocked(r)
	}
}

// removeEmptyQueues deletes the closed queues that are empty.
func (s *sideQueues) removeEmptyQueues() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, r := range s.list() {
		if s.isDrained(r) {
			s.removeQueueLocked(r)
		}
	}
}

// removeQueueLocked deletes a closed and empty queue, except for damaged files. Files that remain
// after an error are acknowledged, so they do no harm. The caller holds s.mu.
func (s *sideQueues) removeQueueLocked(r *queueRunner) {
	totals := s.loadRetired().Plus(r.Status(deliver.Totals{}, time.Now()))
	s.retired.Store(&deliver.Status{Retried: totals.Retried, Dropped: totals.Dropped})

	others := slices.DeleteFunc(slices.Clone(s.list()), func(other *queueRunner) bool { return other == r })
	s.queues.Store(&others)
	if r.role == tenantRole {
		s.quota.tenantQueues.Add(-1)
	}

	err := errors.Join(
		removeQueueFiles(s.disk, r.dir+apartSuffix),
		removeQueueFiles(s.disk, r.dir),
		s.disk.Remove(r.marker),
	)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot delete an empty queue", "dir", r.dir, "err", err)
	}
}
