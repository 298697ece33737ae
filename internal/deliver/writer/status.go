package writer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/deliver/order"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Status returns the state of all queues of the endpoint together.
func (e *Endpoint) Status(now time.Time) deliver.Status {
	s := e.main.Status(e.protocol.Totals(), now).Plus(e.side.loadRetired())
	s.URL = e.settings.Load().Place.Redacted()
	s.HandedOver = e.handedOver.Load()

	for _, r := range e.side.list() {
		side := r.Status(deliver.Totals{}, now)
		switch r.role {
		case retryRole:
			side.Apart += side.Backlog
			side.Backlog = 0
			side.Bytes = 0
		case guestRole:
			held := status.Backlog{Node: r.label, Items: side.Backlog + side.Apart, Bytes: side.Bytes, Lag: side.Lag}
			s.Held = status.AddBacklog(s.Held, held)
		}
		s = s.Plus(side)
	}

	for _, r := range e.listRunnersOf(mainRole, guestRole) {
		head := r.Head()
		isKnown := head.After(time.UnixMilli(1))
		if isKnown && !r.unordered && r.tenantHash == "" {
			s.Behind = max(s.Behind, now.Sub(head))
		}
	}

	if c := e.main.coordinator; c != nil {
		c.addStatus(&s.Endpoint, now)
		e.route.addStatus(&s)
	}

	if e.companion.IsRequired() {
		s = s.Plus(e.companion.Status(now))
	}
	return s
}

// addStatus adds the awaited peer and the backlogs of silent peers to s.
func (c *coordinator) addStatus(s *status.Endpoint, now time.Time) {
	c.mu.Lock()

	defer c.mu.Unlock()
	s.WaitsFor = c.plan.WaitsFor
	s.Stranded = convertBacklogs(c.tracker.ListSilent(now), now)
	s.Lost = convertBacklogs(c.tracker.ListLost(now), now)
}

func convertBacklogs(backlogs []order.Backlog, now time.Time) (list []status.Backlog) {
	for _, b := range backlogs {
		list = append(list, status.Backlog{
			Node:  b.Node,
			Items: b.Items,
			Bytes: b.Bytes,
			Lag:   now.Sub(b.Oldest),
			Seen:  b.LastSeen,
		})
	}
	return list
}

// Stats returns the sums of the main, guest and tenant queues. OldestTime and the loss counters
// also cover quarantined data.
func (e *Endpoint) Stats() queue.Stats {
	sum := e.main.Stats()
	sum.DroppedItems += e.side.loadRetired().Dropped[deliver.FullReason]
	mergeDiskStats(&sum, e.main.Apart())

	for _, r := range e.side.list() {
		s := r.Stats()
		if r.role != retryRole {
			sum.Records += s.Records
			sum.Items += s.Items
			sum.Bytes += s.Bytes
		}
		mergeDiskStats(&sum, s)
		mergeDiskStats(&sum, r.Apart())
	}

	if e.companion.IsRequired() {
		s := e.companion.Stats()
		sum.Records += s.Records
		sum.Items += s.Items
		sum.Bytes += s.Bytes
		mergeDiskStats(&sum, s)
	}
	return sum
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

// Trouble returns why the endpoint is unhealthy, or "", and the time at which that state began.
// side is true if the reason concerns only a tenant or a guest queue.
func (e *Endpoint) Trouble() (reason string, since time.Time, side bool) {
	reason, since, side = e.findOwnTrouble()
	if reason != "" || !e.companion.IsRequired() {
		return reason, since, side
	}

	if reason, at, side := e.companion.Trouble(); reason != "" {
		return reason, at, side
	}
	return "", since, false
}

// findOwnTrouble is Trouble without the companion.
func (e *Endpoint) findOwnTrouble() (reason string, since time.Time, side bool) {
	reason, since = e.main.Trouble()
	if e.route.loadVia() != "" && e.main.Stats().Degraded == nil {
		return "", since, false // a peer delivers
	}
	if reason != "" {
		return reason, since, false
	}

	for _, r := range slices.DeleteFunc(slices.Clone(e.side.list()), (*queueRunner).isEmpty) {
		reason, at := r.Trouble()
		last := e.tenants.findRecentRejection()
		switch {
		case r.role == retryRole && last != nil:
			reason = fmt.Sprintf("the receiver rejects more than %d tenants; their %s wait on disk: %s",
				maxTenantQueues, e.cfg.Items, last.text)
			return reason, last.since, true
		case reason == "":
		case r.role == guestRole:
			return fmt.Sprintf("backlog of %s: %s", r.label, reason), at, true
		default:
			return fmt.Sprintf("tenant %s: %s", r.label, reason), at, true
		}
	}
	return "", since, false
}
