package writer

const (
	// maxCompanionQueues replaces maxTenantQueues for a companion, which has no retry queue. A tenant
	// that fails without a queue keeps the delivered records of all others in the main queue.
	maxCompanionQueues = 1000

	// filesPerTenantQueue is the part of the limit on open files that allows one tenant queue. A queue
	// needs four files and a connection, so the queues take a quarter of the limit.
	filesPerTenantQueue = 20
)

// findTenantQueueLimit returns the number of tenant queues from which only a handover adds more.
func (c Config) findTenantQueueLimit() int32 {
	if !c.isCompanion {
		return maxTenantQueues
	}

	affordable := readFileLimit() / filesPerTenantQueue
	return int32(min(max(affordable, maxTenantQueues), maxCompanionQueues))
}

// findGuestQueueLimit returns the number of guest queues from which backlogs are rejected. A
// companion has room for all tenant queues of two peers.
func (e *Endpoint) findGuestQueueLimit() int {
	if !e.cfg.isCompanion {
		return maxGuestQueues
	}
	return maxGuestQueues + 2*int(e.side.maxTenants)
}
