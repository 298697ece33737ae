package coverage

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// In a large cluster, a node requests briefs only from the peers that it watches. One node, the surveyor,
// also requests all briefs and compares the targets. Its status has the result for the other nodes. So a
// difference, as in every rollout, costs requests in proportion to the nodes, and not to their square.
const (
	// surveyInterval is the time between two polls of all nodes while they agree. It is a quarter of the
	// default scrape interval, for which a difference must last anyway.
	surveyInterval = 15 * time.Second

	// standInPeriod is how long a node surveys after a request for the status has found no surveyor. It
	// exceeds driftGracePeriod.
	standInPeriod = 5 * time.Minute

	// maxHops is the number of times that a peak is forwarded. It exceeds the distance between any
	// two nodes, and makes an outdated peak expire.
	maxHops = 16

	// While nodes of a large cluster join or leave, Views differ all the time. So they are not compared
	// until this node's has been the same for settleTime, and briefs are requested every
	// churnCheckInterval unless the surveyor finds another difference.
	settleTime         = 6 * time.Second
	churnCheckInterval = 4 * maxCheckInterval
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

// A scope is the part of the cluster that a node compares.
type scope uint8

const (
	smallCluster scope = iota // all nodes
	largeCluster              // all nodes, on behalf of the others
	watchedPeers
)

// collectBriefs requests the briefs that one comparison needs, and updates this node's overview.
func (e *briefExchange) collectBriefs(ctx context.Context, isChurning bool) (briefs poll.Result[brief], s scope) {
	peers, isLarge := e.poller.ListWatched()
	switch {
	case !isLarge:
		s = smallCluster
	case e.isSurveyor():
		s = largeCluster
	default:
		s = watchedPeers
	}

	isSurveyDue := e.overview.Load().Differs || time.Since(e.surveyedAt) >= surveyInterval
	if s == largeCluster && isSurveyDue {
		e.surveyedAt = time.Now()
		briefs = poll.All(ctx, e.poller, poll.Request{Want: poll.WantBrief}, e.buildBrief)
	} else {
		briefs = e.pollWatched(ctx, peers)
	}

	var found overview
	if isLarge {
		if isChurning {
			ignoreViews(briefs.Responses)
		}
		found.Differs = hasDifference(briefs.Responses, e.cfg.View.Load(), e.cfg.Now())
		found.Peaks = mergePeaks(briefs.Responses)
	}

	e.publishOverview(briefs.Responses[0].Value, found)
	e.peersAreUp.Store(rulesOutOutages(briefs.Responses[1:]))
	if s == largeCluster && found.Differs && !isSurveyDue { // the survey is due now
		return e.collectBriefs(ctx, isChurning)
	}
	return briefs, s
}

// isSurveyor reports whether this node is the first serving one by name, as the adviser is, or stands in
// for it.
func (e *briefExchange) isSurveyor() bool {
	now := e.cfg.Now()
	members := e.cfg.View.Load().Members()
	first := slices.IndexFunc(members, func(m owner.Member) bool { return !m.Foreign && m.Serves(now) })

	isFirst := first >= 0 && members[first].Name == e.cfg.Self
	return isFirst || now.Before(e.standInUntil.Load())
}

// findCheck returns the latest check of the whole cluster. If no surveyor responds with one, this node
// stands in.
func (m *Monitor) findCheck(polled poll.Result[fleet.Node]) checkResult {
	own := m.lastCheck.Load()
	if own.scope == smallCluster {
		return own
	}

	// Of two nodes that survey, the later one by name only stands in, and has had less time.
	i := slices.IndexFunc(polled.Responses[1:], func(s poll.Response[fleet.Node]) bool {
		hasPriority := own.scope == watchedPeers || s.Node < m.cfg.Self
		return s.Value.Coverage != nil && hasPriority
	})
	if i < 0 {
		m.briefs.standInUntil.Store(m.cfg.Now().Add(standInPeriod))
		return own
	}

	surveyor := &polled.Responses[1+i].Value
	return checkResult{coverage: surveyor.Coverage, drift: surveyor.Drift}
}

// ignoreViews gives all briefs the View of the first, so that no comparison finds a difference in it.
func ignoreViews(briefs []poll.Response[brief]) {
	for i := 1; i < len(briefs); i++ {
		briefs[i].Value.View = briefs[0].Value.View
	}
}

// hasChangeNearby reports whether a planned change takes effect within settleTime of now. Briefs from
// before and after it have different Views.
func hasChangeNearby(view owner.View, now time.Time) bool {
	return len(view.EffectiveTimes(now.Add(-settleTime), now.Add(settleTime))) > 0
}

// hasDifference reports whether nodes differ in their configuration, shared targets or View.
func hasDifference(briefs []poll.Response[brief], view owner.View, now time.Time) bool {
	for _, c := range groupDigests(briefs, view, now) {
		if c.clustered && !c.isConsistent() {
			return true
		}
	}

	configs := map[string]bool{}
	for _, s := range briefs {
		if s.Value.Config != "" {
			configs[s.Value.Config] = true
		}
	}
	return len(configs) > 1
}

// mergePeaks returns the peaks that follow from briefs, of which the first is this node's.
func mergePeaks(briefs []poll.Response[brief]) map[string]peakCount {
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
		for _, d := range s.Value.Digests {
			if !d.Clustered {
				add(d.Component, peakCount{Count: d.Count, Hops: min(i, 1)})
			}
		}

		if i > 0 {
			for component, p := range s.Value.Overview.Peaks {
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
			all[component] = &componentDigests{component: component, interval: poll.Forever}
		}
		if c := all[component]; !c.clustered {
			c.peak = p.Count
		}
	}
}
