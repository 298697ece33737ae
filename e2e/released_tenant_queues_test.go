package e2e

import (
	"slices"
	"strings"
)

var (
	// In 0.4.0 these tenants share an OTLP bucket. A tenant that is alone in its bucket gets no queue.
	throttledTenants = []string{"bank.eu", "cafe-59"}

	healthyTenants = []string{"", "shop"}
	allTenants     = slices.Concat(healthyTenants, throttledTenants)

	oldItems = listItems(allTenants, "orders", 2, 3, 4)
	newItems = listItems(allTenants, "orders", 5, 6)
)

// tenantCases has the backlogs of tenants, in shared queues and in their own. New items of the same
// series and streams must arrive after them. Spans and log records of OTLP need no such order.
var tenantCases = []storageCase{
	{
		name: "remote-write-tenants", since: release040, static: true, rollback: true,
		write:    sampleSignal.writeSharedQueues,
		backlogs: []string{"*.out/v1", "*.out/v2", "*.out/tenants.v1/v1", "*.out/tenants.v1/v2"},
		prepare:  sampleSignal.configure,
		sendNew:  sampleSignal.pushLater(newItems),
		want:     sampleSignal.describe(oldItems, newItems),
	},
	{
		name: "remote-write-throttled-tenants", since: release040, static: true, rollback: true,
		write:    sampleSignal.writeTenantQueues,
		backlogs: []string{"*.out/tenants.v1/v1.tenants/v1*bank*", "*.out/tenants.v1/v2.tenants/v2*cafe*"},
		prepare:  sampleSignal.configure,
		sendNew:  sampleSignal.pushLater(newItems),
		want:     sampleSignal.describe(oldItems, newItems),
	},
	{
		name: "remote-write-tenants-in-two-queues", since: release040, static: true,
		write:    writeTenantsInTwoQueues,
		backlogs: []string{"*.out/tenants.v1/v1.tenants/v1*bank*", "*.out/tenants.v1/v1"},
		prepare:  sampleSignal.configure,
		sendNew:  sampleSignal.pushLater(newItems),
		want:     sampleSignal.describe(listItems(throttledTenants, "orders", 2, 3, 4), newItems),
	},
	{
		name: "loki-throttled-tenants", since: release040, static: true, rollback: true,
		write:    lineSignal.writeTenantQueues,
		backlogs: []string{"*.out/main", "*.out/main.tenants/main*bank*", "*.out/main.tenants/main*cafe*"},
		prepare:  lineSignal.configure,
		sendNew:  lineSignal.pushLater(newItems),
		want:     lineSignal.describe(oldItems, newItems),
	},
	{
		name: "otlp-buckets", since: release040, static: true, rollback: true,
		write:    otlpSignal.writeSharedQueues,
		backlogs: []string{"*.out/otlp", "*.out/traces-*", "*.out/metrics-*", "*.out/logs-*"},
		prepare:  otlpSignal.configure,
		sendNew:  pointSignal.pushLater(newItems),
		want:     joinDeliveries(otlpSignal.describe(oldItems), pointSignal.describe(newItems)),
	},
	{
		name: "otlp-throttled-tenants", since: release040, static: true, rollback: true,
		write:    otlpSignal.writeTenantQueues,
		backlogs: []string{"*.out/*.tenants/traces-*", "*.out/*.tenants/metrics-*", "*.out/*.tenants/logs-*"},
		prepare:  otlpSignal.configure,
		sendNew:  pointSignal.pushLater(newItems),
		want:     joinDeliveries(otlpSignal.describe(oldItems), pointSignal.describe(newItems)),
	},
}

// writeSharedQueues leaves oldItems after an outage, behind an acknowledged item of each tenant.
func (g storedSignal) writeSharedQueues(s *storageFixture) {
	g.configure(s)
	s.start()
	g.deliver(s, listItems(allTenants, "orders", 1)...)

	s.backend.setFault(rejectAll)
	g.push(s, oldItems...)
	s.stop()
}

// writeTenantQueues leaves oldItems after an outage that began while some tenants were throttled.
func (g storedSignal) writeTenantQueues(s *storageFixture) {
	g.configure(s)
	s.start()
	g.queueThrottledItems(s)
	s.stop()
}

// queueThrottledItems pushes oldItems so that throttledTenants move to queues of their own, and the
// other tenants stay in the shared ones.
func (g storedSignal) queueThrottledItems(s *storageFixture) {
	g.deliver(s, listItems(healthyTenants, "orders", 1)...)

	s.backend.setFault(throttle(throttledTenants...))
	g.push(s, listItems(throttledTenants, "orders", 2, 3, 4)...)
	s.wait(overtakeTime) // every tenant has had a response

	// These items come last. The cursor cannot pass them, so 0.4.0 would leave a later item of a
	// throttled tenant in both queues.
	s.backend.setFault(rejectAll)
	g.push(s, listItems(healthyTenants, "orders", 2, 3, 4)...)
}

// writeTenantsInTwoQueues kills divvy while the older samples of tenants are in their own queues, and
// the newer ones wait in the shared queue for a full request.
func writeTenantsInTwoQueues(s *storageFixture) {
	g := sampleSignal
	g.configure(s)
	s.backend.setFault(throttle(throttledTenants...))
	s.start()
	g.push(s, listItems(throttledTenants, "orders", 2, 3)...)
	s.stop()

	s.configure(g.input + strings.ReplaceAll(g.output, `batch_send_deadline = "10ms"`, `batch_send_deadline = "1m"`))
	s.start()
	g.push(s, listItems(throttledTenants, "orders", 4)...)
	s.kill()
}
