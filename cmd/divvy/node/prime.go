package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// slowPrimeTime is the time after which components that are not primed count as slow. The peers are
	// asked propagationTime later. Discovery usually takes less, and one that hangs on all nodes must not
	// block the other components.
	slowPrimeTime = 7 * time.Second

	// primeTimeout is the longest time until a waiting node checks, or checks again, whether the
	// components that it lacks are primed on any peer.
	primeTimeout = time.Minute

	// primePollInterval is how often components are checked for being primed, that is, ready for
	// their share of the work.
	primePollInterval = 250 * time.Millisecond

	// propagationTime is how long the targets of a discovery may take to reach their readers.
	propagationTime = 3 * time.Second
)

// Besides components, a starting node waits for these. They are sent to peers like component IDs,
// so their text must not change between releases.
const (
	topologyID = "the zones of the Kubernetes nodes"
	remoteID   = "the configuration from the remotecfg server"
)

// listUnprimed returns the IDs of everything that is not ready for its share of the work.
func (m *clusterMember) listUnprimed() (ids []string) {
	// This comes first, so that a load in between cannot hide the remote components.
	if m.remote.IsPending() {
		ids = append(ids, remoteID)
	}
	if !m.topology.IsSettled() {
		ids = append(ids, topologyID)
	}
	return append(ids, m.inventory.pipeline.Unprimed()...)
}

// isPrimed reports whether an ID from a peer's listUnprimed is primed on this node.
func (m *clusterMember) isPrimed(id string) bool {
	switch id {
	case topologyID:
		return m.cfg.Node.Locality != owner.LocalityOff && m.topology.IsSettled()
	case remoteID:
		return m.remote.IsRunning()
	}
	return m.inventory.pipeline.Primed(id)
}

// A discoverer is a component that exports the targets that it finds.
type discoverer interface{ HasFoundAll() bool }

// A targetReader is a component that is not primed before its arguments have had a target.
type targetReader interface{ AwaitsTargets() bool }

// joinWhenPrimed makes the node join. If it has stopped waiting only because its peers were gone, it gives its
// share back when one of them returns.
func (m *clusterMember) joinWhenPrimed(ctx context.Context) {
	measureFixed := sync.OnceFunc(m.scale.MeasureFixed)
	for {
		elsewhere := m.awaitReadyToJoin(ctx)
		if ctx.Err() != nil {
			return
		}

		m.node.SetSharing(m.inventory.pipeline.SharesDiscovery())
		measureFixed()
		m.node.Ready()

		if !m.awaitBetterPeer(ctx, elsewhere) {
			return
		}
		m.log.Warn("leaving the shared work to other nodes: they run components that are not ready here")
		m.node.Unready()
	}
}

// awaitBetterPeer returns true when a peer has one of these IDs, and false when this node has all or ctx is done.
func (m *clusterMember) awaitBetterPeer(ctx context.Context, ids []string) bool {
	// All nodes may be asking all others, so each makes about two requests a second.
	interval := max(propagationTime, time.Duration(len(m.node.View().Load().Members()))*time.Second/2)

	for backoff.Sleep(ctx, interval) {
		missing := slices.DeleteFunc(m.listUnprimed(), func(id string) bool { return !slices.Contains(ids, id) })
		if len(missing) == 0 {
			return false
		}
		if len(m.node.AnyHas(ctx, missing)) > 0 {
			return true
		}
	}
	return false
}

// awaitReadyToJoin returns when all components are primed, when the remaining ones are not primed
// on any peer either, or when ctx is done. Joining with fewer components than the peers would leave
// targets unscraped. It returns the IDs that peers have had before, and that may still be missing.
func (m *clusterMember) awaitReadyToJoin(ctx context.Context) (seen []string) {
	begin := time.Now()
	isFinal := func(ids []string) bool { return m.mayStopWaiting(ids, time.Since(begin)) }

	for {
		missing := awaitPrimed(ctx, m.listUnprimed, isFinal)
		if len(missing) == 0 {
			return nil
		}

		log := m.log.With("waited", time.Since(begin).Round(time.Second))
		elsewhere := m.node.AnyHas(ctx, missing)
		switch {
		case !slices.Equal(missing, m.listUnprimed()): // a module may have arrived meanwhile
			continue
		case len(elsewhere) > 0:
			seen = elsewhere
			log.Warn("waiting to join the cluster: some components are not ready here, but run on other nodes",
				"components", strings.Join(elsewhere, ", "))
		case m.lacksOnlyTargets(missing):
			log.Info("joining the cluster although some components have no targets",
				"components", strings.Join(missing, ", "))
			return seen
		default:
			log.Warn("joining the cluster although some components are not ready: no other node has them either",
				"components", strings.Join(missing, ", "))
			return seen
		}

		// Other nodes have targets, so an empty list is not the last one. If they end, this node must do
		// what it can.
		isFinal = func([]string) bool { return m.node.View().Load().Size(time.Now()) == 0 }
	}
}

// mayStopWaiting reports whether the peers can be asked before primeTimeout, because the components are
// slow, or only targets or configuration from a server are missing. If no node has them, they must not
// delay the other pipelines.
func (m *clusterMember) mayStopWaiting(ids []string, waited time.Duration) bool {
	isConfiguration := func(id string) bool { return id == remoteID || m.inventory.pipeline.AwaitsContent(id) }
	if waited < slowPrimeTime && !m.lacksOnlyTargets(slices.DeleteFunc(slices.Clone(ids), isConfiguration)) {
		return false
	}

	_, hasSearched := m.node.Preview()
	return hasSearched
}

// lacksOnlyTargets reports whether all discovery has finished, and the components with these IDs
// are not primed only because their lists of targets are empty.
func (m *clusterMember) lacksOnlyTargets(ids []string) bool {
	for _, d := range m.inventory.pipeline.ComponentsAs[discoverer]() {
		if !d.HasFoundAll() {
			return false
		}
	}

	readers := maps.Collect(m.inventory.pipeline.ComponentsAs[targetReader]())
	hasOtherReason := func(id string) bool { return readers[id] == nil || !readers[id].AwaitsTargets() }
	return !slices.ContainsFunc(ids, hasOtherReason)
}

// awaitPrimed returns nil when unprimed returns no IDs or ctx is done. It returns the remaining IDs
// after primeTimeout, or when isFinal has been true of them for propagationTime.
func awaitPrimed(ctx context.Context, unprimed func() []string, isFinal func([]string) bool) []string {
	ticker := time.NewTicker(primePollInterval)
	defer ticker.Stop()
	timeout := time.NewTimer(primeTimeout)
	defer timeout.Stop()

	finalSince := time.Now()
	for {
		missing := unprimed()
		switch {
		case len(missing) == 0:
			return nil
		case !isFinal(missing):
			finalSince = time.Now()
		case time.Since(finalSince) >= propagationTime:
			return missing
		}

		select {
		case <-ctx.Done():
			return nil
		case <-timeout.C:
			return missing
		case <-ticker.C:
		}
	}
}
