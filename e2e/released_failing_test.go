package e2e

import (
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/deliver/queue"
)

var (
	oldStuckItems = listItems(healthyTenants, "stuck", 2, 3)
	newStuckItems = listItems(healthyTenants, "stuck", 4)

	// A retry queue has no order, so each of these items has a source of its own.
	retriedItems = slices.Concat(listItems(throttledTenants, "orders", 2), listItems(throttledTenants, "loans", 3))
)

// failingCases has side queues with markers, queues of series, and retry queues with several tenants.
var failingCases = []storageCase{
	{
		name: "remote-write-side-queues", since: release040, until: release040, static: true,
		write: func(s *storageFixture) {
			sampleSignal.writeSideQueues(s, "*.out/v1.apart", "*.out/v2.apart", "*.out/tenants.v1/v1.apart", "*.out/tenants.v1/v2.apart")
		},
		prepare: sampleSignal.configure,
		sendNew: sampleSignal.pushLater(newStuckItems),
		want:    sampleSignal.describe(oldStuckItems, newStuckItems),
	},
	{
		name: "loki-side-queue", since: release040, until: release040, static: true,
		write:   func(s *storageFixture) { lineSignal.writeSideQueues(s, "*.out/main.apart") },
		prepare: lineSignal.configure,
		sendNew: lineSignal.pushLater(newStuckItems),
		want:    lineSignal.describe(oldStuckItems, newStuckItems),
	},
	{
		name: "remote-write-series-queues", since: release050, static: true, rollback: true,
		write: func(s *storageFixture) {
			sampleSignal.writeSeriesQueues(s, "*.out/v1", "*.out/v2", "*.out/tenants.v1/v1", "*.out/tenants.v1/v2")
		},
		prepare: sampleSignal.configure,
		sendNew: sampleSignal.pushLater(newStuckItems),
		want:    sampleSignal.describe(oldStuckItems, newStuckItems),
	},
	{
		name: "loki-series-queues", since: release050, static: true, rollback: true,
		write:   func(s *storageFixture) { lineSignal.writeSeriesQueues(s, "*.out/main") },
		prepare: lineSignal.configure,
		sendNew: lineSignal.pushLater(newStuckItems),
		want:    lineSignal.describe(oldStuckItems, newStuckItems),
	},
	{
		name: "loki-retried-tenants", since: release040, until: release040, static: true,
		write:    func(s *storageFixture) { lineSignal.writeRetriedTenants(s, lineSignal) },
		backlogs: []string{"*.out/main.tenants/main*retry*"},
		prepare:  lineSignal.configure,
		want:     lineSignal.describe(retriedItems),
	},
	{
		name: "otlp-retried-tenants", since: release040, until: release040, static: true,
		write:    func(s *storageFixture) { otlpSignal.writeRetriedTenants(s, pointSignal) },
		backlogs: []string{"*.out/*.tenants/traces-*retry*", "*.out/*.tenants/metrics-*retry*", "*.out/*.tenants/logs-*retry*"},
		prepare:  otlpSignal.configure,
		want:     otlpSignal.describe(retriedItems),
	},
}

// settledMarkerLane is the lane of the records that mark items of a side queue as delivered.
const settledMarkerLane = 8

// writeSideQueues leaves oldStuckItems in the side queues that match the patterns. Between them are
// delivered items, which the cursor cannot pass. Only markers keep these from being sent again.
func (g storedSignal) writeSideQueues(s *storageFixture, patterns ...string) {
	g.configure(s)
	s.backend.setFault(failOn("stuck", "recovers"))
	s.start()
	g.deliver(s, listItems(healthyTenants, "orders", 1)...)

	for _, source := range []string{"stuck", "recovers"} {
		g.push(s, listItems(healthyTenants, source, 2)...)
		for _, pattern := range patterns {
			s.waitForRecord(pattern+"/*.log", source)
		}
	}

	s.backend.setFault(failOn("stuck"))
	g.push(s, listItems(healthyTenants, "stuck", 3)...)
	s.stop() // the drain retries both sources

	for _, pattern := range patterns {
		if !s.hasRecord(pattern, func(e queue.Entry) bool { return e.Lane == settledMarkerLane }) {
			s.t.Fatalf("the release has left no marker in %s", pattern)
		}
	}
}

// writeSeriesQueues leaves oldStuckItems in queues of series, beside each of the main queues.
func (g storedSignal) writeSeriesQueues(s *storageFixture, mainQueues ...string) {
	g.configure(s)
	s.backend.setFault(failOn("stuck"))
	s.start()
	g.deliver(s, listItems(healthyTenants, "orders", 1)...)

	for _, second := range []int{2, 3} {
		g.push(s, listItems(healthyTenants, "stuck", second)...)
		g.deliver(s, listItems(healthyTenants, "orders", second)...)
	}

	for _, pattern := range mainQueues {
		s.waitForRecord(pattern+".tenants/*series*/*.log", "stuck")
	}
	s.stop()
}

// writeRetriedTenants leaves retriedItems in retry queues, because other tenants have used up the
// tenant queues with items of filler. These are then delivered, which keeps the archive small.
func (g storedSignal) writeRetriedTenants(s *storageFixture, filler storedSignal) {
	const (
		maxTenantQueues = 100 // of 0.4.0
		otherTenants    = 130 // some are alone in their OTLP bucket, and get no queue
	)

	var others []string
	for i := range otherTenants {
		others = append(others, fmt.Sprint("other-", i))
	}
	otherItems := listItems(others, "filler", 1)

	g.configure(s)
	s.backend.setFault(throttle(slices.Concat(others, throttledTenants)...))
	s.start()
	filler.push(s, otherItems...)
	s.waitUntil(storageTimeout, "all tenant queues are in use", func() bool {
		all := s.findFiles("*.out/*.tenants/*.tenant")
		retry := s.findFiles("*.out/*.tenants/*retry*.tenant")
		return len(all)-len(retry) == maxTenantQueues
	})

	g.push(s, retriedItems...)
	s.waitForRecord("*.out/*.tenants/*retry*/*.log", "loans")

	s.backend.setFault(throttle(throttledTenants...))
	s.waitForItems(filler.describe(otherItems).countItems())
	s.stop()
}
