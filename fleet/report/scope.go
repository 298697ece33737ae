package report

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// In a large cluster, a node at rest requests briefs only from the peers that it watches. These
// links connect all nodes, so any difference shows on at least one link. The node that finds it
// requests all briefs, and sets Differs in its own brief. Its watchers then do the same.
//
// A node sets Differs only for a difference that it has seen itself. So the flag cannot keep
// itself alive after the nodes agree again.
const (
	// maxSmallPeers is the number of peers of a node in the largest small cluster.
	maxSmallPeers = 15

	// maxHops is the number of times that a peak is forwarded. It exceeds the distance between any
	// two nodes, and makes an outdated peak expire.
	maxHops = 16

	// While nodes of a large cluster join or leave, Views differ all the time, and each node would
	// poll all others. So Views are not compared until this node's has been the same for
	// settleTime, and briefs are requested every churnCheckInterval while they show no other
	// difference.
	settleTime         = 6 * time.Second
	churnCheckInterval = 2 * maxCheckInterval
)

// An overview is the part of a brief that describes other nodes.
type overview struct {
	Differs bool                 `json:"differs,omitempty"` // the node's last comparison found a difference
	Peaks   map[string]peakCount `json:"peaks,omitempty"`   // by component that is not clustered
}

// A peakCount is the largest number of targets that any node has in a component. Nodes forward it
// for components that are not clustered, whose targets may differ without a fault.
type peakCount struct {
	Count int `json:"count"`
	Hops  int `json:"hops"` // the distance to a node that has so many
}

// collectBriefs requests the briefs that one comparison needs, and updates this node's overview.
// It also returns the least time until the next comparison.
func (e *briefExchange) collectBriefs(ctx context.Context, isChurning bool) (briefs pollResult[brief], minDelay time.Duration) {
	peers, isLarge := e.poller.listWatched()
	var found overview
	if isLarge {
		briefs, minDelay = e.pollLargeCluster(ctx, peers, isChurning)
		found.Differs = hasDifference(briefs.responses, e.cfg.View.Load(), e.cfg.Now())
		found.Peaks = mergePeaks(briefs.responses)
	} else {
		briefs = e.pollWatched(ctx, peers)
	}

	e.publishOverview(briefs.responses[0].value, found)
	e.peersAreUp.Store(rulesOutOutages(briefs.responses[1:]))
	return briefs, minDelay
}

// pollLargeCluster returns the briefs of the watched peers if they stand for all nodes, and
// otherwise the briefs of all peers. It also returns the least time until the next comparison.
func (e *briefExchange) pollLargeCluster(ctx context.Context, watched []Peer, isChurning bool) (pollResult[brief], time.Duration) {
	if !e.overview.Load().Differs {
		briefs := e.pollWatched(ctx, watched)
		var minDelay time.Duration
		if isChurning {
			ignoreViews(briefs.responses)
			minDelay = churnCheckInterval
		}
		if !needsAllBriefs(briefs, e.cfg.View.Load(), e.cfg.Now(), isChurning) {
			return briefs, minDelay
		}
	}

	briefs := pollAll(ctx, e.poller, request{Want: wantBrief}, e.buildBrief)
	if isChurning {
		ignoreViews(briefs.responses)
	}
	return briefs, 0
}

// ignoreViews gives all briefs the View of the first, so that no comparison finds a difference in it.
func ignoreViews(briefs []nodeResponse[brief]) {
	for i := 1; i < len(briefs); i++ {
		briefs[i].value.View = briefs[0].value.View
	}
}

// needsAllBriefs reports whether the briefs of the watched peers fail to show that all nodes agree.
func needsAllBriefs(briefs pollResult[brief], view owner.View, now time.Time, isChurning bool) bool {
	if mayHideDifference(briefs.responses[1:]) || hasDifference(briefs.responses, view, now) {
		return true
	}
	return !isChurning && !mostServe(briefs, view, now)
}

// hasChangeNearby reports whether a planned change takes effect within settleTime of now. Briefs from
// before and after it have different Views.
func hasChangeNearby(view owner.View, now time.Time) bool {
	return len(view.Dates(now.Add(-settleTime), now.Add(settleTime))) > 0
}

// mayHideDifference reports whether a peer has found a difference, or runs a build that would not
// report one.
func mayHideDifference(peers []nodeResponse[brief]) bool {
	return slices.ContainsFunc(peers, func(s nodeResponse[brief]) bool {
		return s.value.Overview == nil || s.value.Overview.Differs
	})
}

// mostServe reports whether most of the polled peers have responded and serve. Otherwise their
// briefs do not stand for all nodes.
func mostServe(briefs pollResult[brief], view owner.View, now time.Time) bool {
	peers := briefs.responses[1:]
	serving := 0
	for _, s := range peers {
		if slices.ContainsFunc(view.Members(), func(m owner.Member) bool { return m.Name == s.node && m.Serves(now) }) {
			serving++
		}
	}
	return 2*serving > len(peers)+len(briefs.silent)
}

// hasDifference reports whether nodes differ in their configuration, shared targets or View.
func hasDifference(briefs []nodeResponse[brief], view owner.View, now time.Time) bool {
	for _, c := range groupDigests(briefs, view, now) {
		if c.clustered && !c.isConsistent() {
			return true
		}
	}

	configs := map[string]bool{}
	for _, s := range briefs {
		if s.value.Config != "" {
			configs[s.value.Config] = true
		}
	}
	return len(configs) > 1
}

// mergePeaks returns the peaks that follow from briefs, of which the first is this node's.
func mergePeaks(briefs []nodeResponse[brief]) map[string]peakCount {
	peaks := map[string]peakCount{}
	add := func(component string, p peakCount) {
		old := peaks[component]
		isCloser := p.Count == old.Count && p.Hops < old.Hops
		isBetter := p.Count > old.Count || isCloser
		if isBetter && p.Hops <= maxHops {
			peaks[component] = p
		}
	}

	for i, s := range briefs {
		for _, d := range s.value.Digests {
			if !d.Clustered {
				add(d.Component, peakCount{Count: d.Count, Hops: min(i, 1)})
			}
		}

		if i > 0 && s.value.Overview != nil {
			for component, p := range s.value.Overview.Peaks {
				add(component, peakCount{Count: p.Count, Hops: p.Hops + 1})
			}
		}
	}
	return peaks
}

// addPeaks completes the digests with the target counts of nodes whose briefs were not requested.
func addPeaks(all map[string]*componentDigests, peaks map[string]peakCount) {
	for component, p := range peaks {
		if all[component] == nil {
			all[component] = &componentDigests{component: component, interval: forever}
		}
		if c := all[component]; !c.clustered {
			c.peak = p.Count
		}
	}
}
