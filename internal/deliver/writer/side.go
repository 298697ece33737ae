package writer

import (
	"context"
	"errors"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	tenantsSuffix = ".tenants"
	tenantSuffix  = ".tenant" // no queue's directory has a name with a dot
	guestsSuffix  = ".guests"
	guestSuffix   = ".guest"

	// idleQueueTTL is the time after the last append at which an empty side queue is removed.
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
	return id + " " + escapeName(strings.ToValidUTF8(origin[:min(len(origin), 70)], "")) + guestSuffix
}

// parseGuestMarker is the inverse of formatGuestMarker.
func parseGuestMarker(name string) (id, origin string, ok bool) {
	name, hasSuffix := strings.CutSuffix(name, guestSuffix)
	id, name, hasOrigin := strings.Cut(name, " ")
	origin, err := url.PathUnescape(name)
	return id, origin, hasSuffix && hasOrigin && err == nil
}

func (e *Endpoint) nameGuestQueue(id string) string { return e.key + "-from-" + id }

// newTenantQueue returns the queue of a tenant, or the retry queue. It is not open yet.
func (e *Endpoint) newTenantQueue(tenant string) *queueRunner {
	root, role := e.main.dir+tenantsSuffix, tenantRole
	if tenant == retryTenant {
		role = retryRole
	}
	r := e.newRunner(role, e.key+tenantInfix+tenant, root, e.log.With("tenant", tenant))
	r.label, r.marker = tenant, path.Join(root, formatTenantMarker(tenant))
	if role == tenantRole {
		r.coordinator = newCoordinator(e, r)
	}
	return r
}

// newGuestQueue returns a queue for a backlog of the node origin. It is not open yet, and does not
// send until the coordinator has included it in a plan.
func (e *Endpoint) newGuestQueue(id, origin string) *queueRunner {
	r := e.newRunner(guestRole, e.nameGuestQueue(id), e.cfg.Dir, e.log.With("backlog_of", origin))
	r.label, r.marker = origin, path.Join(e.main.dir+guestsSuffix, formatGuestMarker(id, origin))
	if r.unordered = strings.HasPrefix(id, unorderedPrefix); e.cfg.Cluster != nil && !r.unordered {
		r.Until(time.UnixMilli(0))
	}
	return r
}

// listGuestPlaces returns the guest queues on disk, so that they are not reported as orphaned.
func (e *Endpoint) listGuestPlaces() (places []deliver.Place) {
	names, _ := e.cfg.FS.List(e.main.dir + guestsSuffix) // without the directory there are none
	for _, name := range names {
		if id, _, ok := parseGuestMarker(name); ok {
			places = append(places, deliver.Place{Name: e.nameGuestQueue(id)})
		}
	}
	return places
}

// recoverSideQueues opens the side queues that an earlier process has left.
func (e *Endpoint) recoverSideQueues() {
	e.changing.Lock()
	defer e.changing.Unlock()
	tenants, _ := e.cfg.FS.List(e.main.dir + tenantsSuffix) // without the directory there are none
	for _, name := range tenants {
		if tenant, ok := parseTenantMarker(name); ok {
			e.startSideQueueLocked(e.newTenantQueue(tenant))
		}
	}
	guests, _ := e.cfg.FS.List(e.main.dir + guestsSuffix)
	for _, name := range guests {
		if id, origin, ok := parseGuestMarker(name); ok {
			e.startSideQueueLocked(e.newGuestQueue(id, origin))
		}
	}
}

// findSideQueue returns the side queue with the given name, or nil.
func (e *Endpoint) findSideQueue(name string) *queueRunner {
	for _, r := range e.side.Load() {
		if r.name == name {
			return r
		}
	}
	return nil
}

// errTooManyTenants means that the Quota allows no more tenant queues.
var errTooManyTenants = errors.New("too many tenants have queues of their own")

// ensureSideQueue returns the side queue with the given name. It creates a missing one.
func (e *Endpoint) ensureSideQueue(name string, create func() *queueRunner) (*queueRunner, error) {
	e.changing.Lock()
	defer e.changing.Unlock()
	if r := e.findSideQueue(name); r != nil {
		return r, nil
	}
	if e.frozen {
		return nil, ErrStopped
	}
	r := create()
	if r.role == tenantRole && e.quota.tenantQueues.Load() >= maxTenantQueues {
		return nil, errTooManyTenants
	}
	if err := e.createMarker(r.marker); err != nil {
		return nil, err
	}
	e.startSideQueueLocked(r)
	return r, nil
}

// createMarker creates an empty file that survives a power cut.
func (e *Endpoint) createMarker(name string) error {
	disk, dir := e.cfg.FS, path.Dir(name)
	if err := disk.MkdirAll(dir); err != nil {
		return err
	}
	f, err := disk.Create(name, false)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), disk.SyncDir(dir))
}

// startSideQueueLocked opens and starts a side queue. The caller holds e.changing.
func (e *Endpoint) startSideQueueLocked(r *queueRunner) {
	if r.role == tenantRole {
		e.quota.tenantQueues.Add(1)
	}
	e.side.Set(append(slices.Clone(e.side.Load()), r))
	r.Configure(e.settings.Load().Delivery) // a reload may have missed it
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

// removeIdleQueues closes and deletes the side queues that are empty and unused.
func (e *Endpoint) removeIdleQueues(now time.Time) {
	e.changing.Lock()
	defer e.changing.Unlock()
	for _, r := range e.side.Load() {
		if now.Sub(r.appended.Load()) < idleQueueTTL || !r.rejectAppendsIfEmpty() {
			continue
		}
		r.stopDelivery()
		r.coordinator.sendFinalMessage()
		r.close()
		e.removeQueueLocked(r)
	}
}

// removeEmptyQueues deletes the closed side queues that are empty.
func (e *Endpoint) removeEmptyQueues() {
	e.changing.Lock()
	defer e.changing.Unlock()
	for _, r := range e.side.Load() {
		if r.isEmpty() {
			e.removeQueueLocked(r)
		}
	}
}

// removeQueueLocked deletes a closed and empty side queue, except for damaged files. Files that
// remain after an error are acknowledged, so they do no harm. The caller holds e.changing.
func (e *Endpoint) removeQueueLocked(r *queueRunner) {
	totals := e.retired.Load().Plus(r.Status(deliver.Totals{}, time.Now()))
	e.retired.Store(&deliver.Status{Endpoint: status.Endpoint{Retried: totals.Retried, Dropped: totals.Dropped}})
	e.side.Set(slices.DeleteFunc(slices.Clone(e.side.Load()), func(other *queueRunner) bool { return other == r }))
	if r.role == tenantRole {
		e.quota.tenantQueues.Add(-1)
	}
	err := errors.Join(e.removeQueueFiles(r.dir+".apart"), e.removeQueueFiles(r.dir), e.cfg.FS.Remove(r.marker))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		e.log.Warn("cannot delete an empty queue", "dir", r.dir, "err", err)
	}
}
