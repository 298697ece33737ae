package writer

const (
	// maxTenantQueues bounds the goroutines and messages that senders can cause by choosing tenants.
	maxTenantQueues = 1000

	// filesPerTenantQueue is the part of the limit on open files that allows one tenant queue. A queue
	// needs four files and a connection, so the queues take a quarter of the limit.
	filesPerTenantQueue = 20
)

// findTenantQueueLimit returns the number of tenant queues from which only a handover adds more.
func findTenantQueueLimit() int32 {
	affordable := readFileLimit() / filesPerTenantQueue
	return int32(min(max(affordable, trialQueues), maxTenantQueues))
}

// findGuestQueueLimit returns the number of guest queues from which backlogs are rejected. There is room
// for all tenant queues of two peers.
func (qs *queueSet) findGuestQueueLimit() int {
	if qs.queue.Tenant == nil {
		return maxGuestQueues
	}
	return maxGuestQueues + 2*int(qs.side.maxTenants)
}
