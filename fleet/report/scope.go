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

	// While nodes of a large cluster join or leave, Views differ all the time, and each node would poll
	// all others. So Views are not compared until this node's has been the same for settleTime, and
	// briefs are requested every churnWatch while they show no other difference.
	settleTime = 6 * time.Second
	churnWatch = 2 * maxWatch
)

// An overview is the part of a brief that describes other nodes.
type overview struct {
	Differs bool            `json:"differs,omitempty"` // the node's last comparison found a difference
	Peaks   map[string]peak `json:"peaks,omitempty"`   // by component that is not clustered
}

// A peak is the largest number of targets that any node has in a component. Nodes forward it for
// components that are not clustered, whose targets may differ without a fault.
type peak struct {
	Count int `json:"count"`
	Hops  int `json:"hops"` // the distance to a node that has so many
}

// listWatched returns the peers to poll at rest. In a small cluster, these are all peers.
func (r *Reporter) listWatched() (peers []Peer, isLarge bool) {
	peers = r.others()
	reporting := 0
	for i := range peers {
		if !peers[i].Foreign {
			reporting++
		}
	}
	if r.cfg.Watched == nil || reporting <= maxSmallPeers {
		return peers, false
	}
	names := r.cfg.Watched()
	return slices.DeleteFunc(peers, func(p Peer) bool { return !slices.Contains(names, p.Name) }), true
}

// collectBriefs requests the briefs that one comparison needs, and updates this node's overview.
// It also returns the least time until the next comparison.
func (r *Reporter) collectBriefs(ctx context.Context, isChurning bool) (briefs hearing[brief], pause time.Duration) {
	peers, isLarge := r.listWatched()
	if !isLarge {
		briefs = r.pollWatched(ctx, peers)
		r.publishOverview(briefs.said[0].what, overview{})
		return briefs, 0
	}
	accept := func(polled hearing[brief]) {
		briefs = polled
		for i := 1; isChurning && i < len(briefs.said); i++ {
			briefs.said[i].what.View = briefs.said[0].what.View
		}
	}
	needsAll := r.overview.Load().Differs
	if !needsAll {
		accept(r.pollWatched(ctx, peers))
		view, now := r.cfg.View.Load(), r.cfg.Now()
		needsAll = mayHideDifference(briefs.said[1:]) || hasDifference(briefs.said, view, now) || !isChurning && !mostServe(briefs, view, now)
	}
	if needsAll {
		accept(askThese(ctx, r, r.others(), request{Want: wantBrief}, r.brief))
	} else if isChurning {
		pause = churnWatch
	}
	r.publishOverview(briefs.said[0].what, overview{
		Differs: hasDifference(briefs.said, r.cfg.View.Load(), r.cfg.Now()),
		Peaks:   mergePeaks(briefs.said),
	})
	return briefs, pause
}

// hasDateNearby reports whether a planned change takes effect within settleTime of now. Briefs from
// before and after it have different Views.
func hasDateNearby(view owner.View, now time.Time) bool {
	return len(view.Dates(now.Add(-settleTime), now.Add(settleTime))) > 0
}

// mayHideDifference reports whether a peer has found a difference, or runs a build that would not say so.
func mayHideDifference(peers []said[brief]) bool {
	return slices.ContainsFunc(peers, func(s said[brief]) bool { return s.what.Overview == nil || s.what.Overview.Differs })
}

// mostServe reports whether most of the polled peers have responded and serve. Otherwise their
// briefs do not stand for all nodes.
func mostServe(briefs hearing[brief], view owner.View, now time.Time) bool {
	peers, serving := briefs.said[1:], 0
	for _, s := range peers {
		if slices.ContainsFunc(view.Members(), func(m owner.Member) bool { return m.Name == s.node && m.Serves(now) }) {
			serving++
		}
	}
	return 2*serving > len(peers)+len(briefs.silent)
}

// hasDifference reports whether nodes differ in their configuration, shared targets or View.
func hasDifference(briefs []said[brief], view owner.View, now time.Time) bool {
	configs := map[string]bool{}
	for _, s := range briefs {
		if s.what.Config != "" {
			configs[s.what.Config] = true
		}
	}
	for _, c := range claimsOf(briefs, view, now) {
		if c.clustered && !c.agreed() {
			return true
		}
	}
	return len(configs) > 1
}

// mergePeaks returns the peaks that follow from briefs, of which the first is this node's.
func mergePeaks(briefs []said[brief]) map[string]peak {
	peaks := map[string]peak{}
	add := func(component string, p peak) {
		old := peaks[component]
		if p.Hops <= maxHops && (p.Count > old.Count || p.Count == old.Count && p.Hops < old.Hops) {
			peaks[component] = p
		}
	}
	for i, s := range briefs {
		for _, d := range s.what.Digests {
			if !d.Clustered {
				add(d.Component, peak{Count: d.Count, Hops: min(i, 1)})
			}
		}
		if i > 0 && s.what.Overview != nil {
			for component, p := range s.what.Overview.Peaks {
				add(component, peak{Count: p.Count, Hops: p.Hops + 1})
			}
		}
	}
	return peaks
}

// addPeaks completes the claims with the targets of nodes whose briefs were not requested.
func addPeaks(all map[string]*claims, peaks map[string]peak) {
	for component, p := range peaks {
		if all[component] == nil {
			all[component] = &claims{component: component, interval: forever}
		}
		if c := all[component]; !c.clustered {
			c.peak = p.Count
		}
	}
}
