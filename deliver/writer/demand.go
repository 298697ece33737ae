package writer

import (
	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxHeadroom is the part of the disk budget that paused sources leave free. It is for the batches that
// they have already read, and for the data of sources that cannot pause.
const maxHeadroom = 256 << 20

func isNearlyFull(limit, free int64) bool { return free < min(limit/2, maxHeadroom) }

// demandFacts describe the queues of an endpoint, in bytes.
type demandFacts struct {
	limit, free int64 // of the budget, which other endpoints may share
	backlog     int64 // without the data that fails while the rest may be accepted
	isAccepting bool  // the receiver has accepted a request since its last failure
}

// findDemand is the policy for sources. A working receiver with a large backlog loses no time in a
// pause, because that ends before the backlog is delivered.
func (f demandFacts) findDemand() telemetry.Demand {
	keepsUp := f.isAccepting && f.backlog < f.limit/4
	switch {
	case f.backlog == 0, keepsUp:
		return telemetry.NeedsData
	case isNearlyFull(f.limit, f.free):
		return telemetry.NeedsPause
	}
	return telemetry.NoDemand
}

// FindDemand returns whether the sources of e should pause.
func (e *Endpoint) FindDemand() telemetry.Demand {
	contact, _ := e.sets[0].route.loadContact()
	f := demandFacts{
		limit:       e.quota.disk.Limit(),
		free:        e.quota.disk.Free(),
		isAccepting: contact.Accepted.After(contact.Failed),
	}

	for _, r := range e.listRunners() {
		if r.role < seriesRole && !r.progress.failsAlone.Load() {
			f.backlog += r.Stats().Bytes
		}
	}
	return f.findDemand()
}

// judgeTenant updates failsAlone for a response to the queue of a tenant, before that is recorded.
func (s queueSender) judgeTenant(a deliver.Answer) {
	qs, p := s.set, &s.queue.progress
	if !isRetried(a) {
		s.setFailsAlone(false)
		return
	}

	// Only between two failures does an accepted request show more than the end of an outage.
	failed := p.failed.Load()
	failsAgain := failed.After(p.accepted.Load()) && qs.route.loadAccepted().start.After(failed)

	// In a pause, as after a restart, other tenants have no data with which to show that they work.
	mayBePaused := isNearlyFull(qs.quota.disk.Limit(), qs.quota.disk.Free())
	hasOnlyBacklog := mayBePaused && qs.sumStats().Records == s.queue.Stats().Records

	if failsAgain || hasOnlyBacklog || isTenantRejection(a) {
		s.setFailsAlone(true)
	}
}

// The marker of a tenant's queue has one byte with failsAlone, because a process that starts in a pause
// gets no data of other tenants with which to judge again. An empty marker, as of 0.6.0, counts as
// aloneMark: that release did not pause.
const (
	aloneMark  = 'A'
	sharedMark = 'S'
)

func (s queueSender) setFailsAlone(failsAlone bool) {
	was := s.queue.progress.failsAlone.Swap(failsAlone)
	if was != failsAlone {
		s.queue.storeFailsAlone(s.set.side.disk)
	}
}

// storeFailsAlone ignores errors, because the next process can deliver without the mark.
func (r *queueRunner) storeFailsAlone(disk vfs.FS) {
	if r.tenantHash == "" {
		return
	}

	mark := byte(sharedMark)
	if r.progress.failsAlone.Load() {
		mark = aloneMark
	}

	if f, err := disk.Create(r.marker, false); err == nil {
		_, _ = f.WriteAt([]byte{mark}, 0)
		_ = f.Close()
	}
}

func (r *queueRunner) loadFailsAlone(disk vfs.FS) {
	if r.tenantHash != "" {
		mark, _ := atomicfile.Read(disk, r.marker) // an unreadable marker counts as empty
		r.progress.failsAlone.Store(string(mark) != string(sharedMark))
	}
}
