package writer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Status returns the state of all queues of the endpoint together.
func (e *Endpoint) Status(now time.Time) deliver.Status {
	s := e.sets[0].sumStatus(e.protocol.Totals(), now)
	for _, qs := range e.listSets()[1:] {
		s = s.Plus(qs.sumStatus(deliver.Totals{}, now))
	}

	s.WaitingTenants = map[string]string{}
	for tenant, q := range e.ListTenantQueues(now) {
		if q.Backlog > 0 {
			s.WaitingTenants[tenant] = q.Err
		}
	}

	if s.Backlog+s.Apart > 0 {
		s.FailingTenants = e.failures.summarise(now)
	}

	s.URL = e.settings.Load().Place.Redacted()
	s.HandedOver = e.handedOver.Load()
	return s
}

func (qs *queueSet) sumStatus(totals deliver.Totals, now time.Time) deliver.Status {
	s := qs.main.Status(totals, now)
	if qs.isErrorOutdated(qs.main, s) {
		clearReceiverError(&s)
	}

	s = s.Plus(qs.side.loadRetired())
	for _, r := range qs.side.list() {
		side := r.Status(deliver.Totals{}, now)
		if r.role == seriesRole || qs.isErrorOutdated(r, side) {
			clearReceiverError(&side)
		}

		switch r.role {
		case seriesRole, quarantineRole:
			side.Apart += side.Backlog
			side.Backlog = 0
			side.Bytes = 0
		case guestRole:
			held := status.Backlog{Node: r.label, Items: side.Backlog, Bytes: side.Bytes, Lag: side.Lag}
			s.Held = status.AddBacklog(s.Held, held)
		}
		s = s.Plus(side)
	}

	for _, r := range qs.listRunnersOf(mainRole, guestRole) {
		head := r.Head()
		isKnown := head.After(time.UnixMilli(1))
		if isKnown && !r.unordered && r.tenantHash == "" {
			s.Behind = max(s.Behind, now.Sub(head))
		}
	}

	if c := qs.main.coordinator; c != nil {
		c.addStatus(&s.Endpoint, now)
		qs.route.addStatus(&s)
	}
	return s
}

// isErrorOutdated reports whether the failed records of a queue have moved to another queue or node, and the
// receiver has worked since. Without new records, the queue would never learn that. s is its status.
func (qs *queueSet) isErrorOutdated(r *queueRunner, s deliver.Status) bool {
	if s.FailingSince.IsZero() || s.Refused || !r.isEmpty() {
		return false
	}

	contact, isRelaying := qs.route.loadContact()
	isRecent := func(worked time.Time) bool { return worked.After(s.FailingSince) && worked.After(contact.Failed) }
	return !isRelaying && (isRecent(contact.Accepted) || isRecent(contact.ProbeOK))
}

// clearReceiverError keeps a partial or past failure from appearing as an outage of the endpoint.
// LastError still has the response, and an error of the disk stays.
func clearReceiverError(s *deliver.Status) {
	if s.Err == s.LastError {
		s.Err = ""
	}

	s.FailingSince = time.Time{}
	s.NextAttempt = time.Time{}
	s.Refused = false
}

// addStatus adds the awaited peer and the backlogs of silent peers to s.
func (c *coordinator) addStatus(s *status.Endpoint, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.head.IsZero() { // a deputy also waits on behalf of others
		s.WaitsFor = c.plan.WaitsFor
	}
	s.Stranded = convertBacklogs(c.tracker.ListSilent(now), now)
	s.Lost = convertBacklogs(c.tracker.ListLost(now), now)
}

func convertBacklogs(backlogs []order.Backlog, now time.Time) (list []status.Backlog) {
	for _, b := range backlogs {
		list = append(list, status.Backlog{
			Node:    b.Node,
			Items:   b.Items,
			Bytes:   b.Bytes,
			Lag:     now.Sub(b.Oldest),
			Seen:    b.LastSeen,
			Awaited: b.Awaited,
		})
	}
	return list
}

// Stats returns the sums of the main, guest and tenant queues. OldestTime and the loss counters
// also cover quarantined data.
func (e *Endpoint) Stats() queue.Stats {
	sum := e.sets[0].sumStats()
	for _, qs := range e.listSets()[1:] {
		s := qs.sumStats()
		mergeBacklog(&sum, s)
		mergeDiskStats(&sum, s)
	}
	return sum
}

func (qs *queueSet) sumStats() queue.Stats {
	sum := qs.main.Stats()
	sum.DroppedItems += qs.side.loadRetired().Dropped[deliver.FullReason]

	for _, r := range qs.side.list() {
		s := r.Stats()
		if r.role < seriesRole {
			mergeBacklog(&sum, s)
		}
		mergeDiskStats(&sum, s)
	}
	return sum
}

func mergeBacklog(sum *queue.Stats, s queue.Stats) {
	sum.Records += s.Records
	sum.Items += s.Items
	sum.Bytes += s.Bytes
}

// mergeDiskStats merges the disk usage, the loss counters and the other fields of s that do not count the
// backlog into sum.
func mergeDiskStats(sum *queue.Stats, s queue.Stats) {
	sum.DiskBytes += s.DiskBytes
	sum.DroppedItems += s.DroppedItems
	sum.DamagedRecords += s.DamagedRecords
	sum.DamagedBytes += s.DamagedBytes
	sum.Degraded = cmp.Or(sum.Degraded, s.Degraded)

	if s.OldestTime != 0 && (sum.OldestTime == 0 || s.OldestTime < sum.OldestTime) {
		sum.OldestTime = s.OldestTime
	}
}

// Fault returns why the endpoint is unhealthy, or nil, and the time at which that state began.
// side is true if the reason concerns only a tenant or a guest queue.
func (e *Endpoint) Fault() (since time.Time, side bool, reason error) {
	for _, qs := range slices.Backward(e.listSets()) {
		if at, isSide, err := qs.findTrouble(); err != nil || reason == nil {
			reason = err
			since = at
			side = isSide
		}
	}
	return since, side, reason
}

func (qs *queueSet) findTrouble() (since time.Time, side bool, reason error) {
	since, reason = qs.main.Health()
	if qs.route.loadVia() != "" && qs.main.Stats().Degraded == nil {
		return since, false, nil // a peer delivers
	}

	if reason != nil {
		isOfReceiver := condition.FromError(reason).Code == condition.WriterBlocked
		if !isOfReceiver || !qs.isErrorOutdated(qs.main, qs.main.Status(deliver.Totals{}, time.Now())) {
			return since, false, reason
		}
	}

	for _, r := range slices.DeleteFunc(slices.Clone(qs.side.list()), (*queueRunner).isEmpty) {
		at, reason := r.Health()
		tenantError, first := qs.quarantine.findTenantError()
		switch {
		case r.role == quarantineRole && tenantError != "":
			return first, true, condition.Errorf(condition.WriterBlocked,
				"the receiver rejects some tenants; their %s wait on disk: %s", qs.cfg.Items, tenantError)
		case reason == nil:
		case r.role >= seriesRole:
			return at, true, fmt.Errorf("some series: %w", reason)
		case r.role == guestRole:
			return at, true, fmt.Errorf("backlog of %s: %w", r.label, reason)
		default:
			return at, true, fmt.Errorf("tenant %s: %w", r.label, reason)
		}
	}
	return since, false, nil
}

// IsRejected reports whether the receiver rejects a series of any queue; see deliver.Endpoint.IsRejected.
func (e *Endpoint) IsRejected(series uint64) bool {
	return slices.ContainsFunc(e.listSets(), func(qs *queueSet) bool {
		return qs.main.IsRejected(series) || slices.ContainsFunc(qs.side.list(), func(r *queueRunner) bool { return r.IsRejected(series) })
	})
}
