package sim

import "time"

// hostFaults has the defects of hosts whose processes keep running.
type hostFaults struct {
	undiscovered int                // targets, at the end of the list, that do not exist yet
	frozen       map[string]int     // the number of targets that a host's discovery keeps returning
	failureRate  map[string]float64 // of a host's connections to targets
	firewalled   map[string]bool    // the host accepts no connections from peers
}

func newFaults() hostFaults {
	return hostFaults{frozen: map[string]int{}, failureRate: map[string]float64{}, firewalled: map[string]bool{}}
}

// countTargets returns how many of all targets the discovery of a host returns.
func (f *hostFaults) countTargets(host string, all int) int {
	if n, ok := f.frozen[host]; ok {
		return n
	}
	return all - f.undiscovered
}

// canReach draws whether one connection from a host to a target succeeds.
func (w *World) canReach(host string) bool {
	rate := w.faults.failureRate[host]
	return rate == 0 || w.rnd.Float64() >= rate
}

// SetTargetCount makes only the first n targets exist.
func (w *World) SetTargetCount(n int) {
	w.faults.undiscovered = len(w.keys) - n
	w.refreshDiscovery()
}

// FreezeDiscovery makes the discovery of a host return the first n targets from now on.
func (w *World) FreezeDiscovery(host string, n int) {
	w.faults.frozen[host] = n
	w.refreshDiscovery()
}

// refreshDiscovery has all nodes read their lists within a second.
func (w *World) refreshDiscovery() {
	for _, n := range w.Alive() {
		w.after(time.Duration(w.rnd.Int64N(int64(time.Second))), func() {
			n.discoverTargets()
			n.serveRound()
		})
	}
}

// BlockTargets makes a fraction of a host's connections to targets fail.
func (w *World) BlockTargets(host string, rate float64) { w.faults.failureRate[host] = rate }

// BlockInbound makes all connections from peers to a host fail. Its outbound connections still
// work.
func (w *World) BlockInbound(host string) { w.faults.firewalled[host] = true }

// Disconnect cuts the hosts off the network, runs for d, and reconnects them.
func (w *World) Disconnect(d time.Duration, hosts ...string) {
	for _, host := range hosts {
		w.offline[host] = true
		w.faults.failureRate[host] = 1
	}

	w.Run(d)

	for _, host := range hosts {
		delete(w.offline, host)
		delete(w.faults.failureRate, host)
	}
}

// Repair ends the faults of all hosts.
func (w *World) Repair() {
	undiscovered := w.faults.undiscovered
	w.faults = newFaults()
	w.faults.undiscovered = undiscovered
	w.refreshDiscovery()
}
