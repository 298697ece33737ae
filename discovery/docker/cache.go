package docker

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// minTargetLifetime is the minimum time for which a container stays a target.
const minTargetLifetime = 10 * time.Second

// labelID is the label that identifies a container.
const labelID = "__meta_docker_container_id"

// A containerCache holds the listed containers by ID.
type containerCache map[model.LabelValue]*cachedContainer

// A cachedContainer has a target for each port and network.
type cachedContainer struct {
	firstSeen time.Time
	targets   []model.LabelSet
}

// groupByContainer returns the targets of list by the ID of their container.
func groupByContainer(list []*targetgroup.Group) map[model.LabelValue][]model.LabelSet {
	byID := map[model.LabelValue][]model.LabelSet{}
	for _, g := range list {
		for _, t := range g.Targets {
			byID[t[labelID]] = append(byID[t[labelID]], t)
		}
	}
	return byID
}

// addContainers adds containers, or replaces their targets.
func (cc containerCache) addContainers(byID map[model.LabelValue][]model.LabelSet, now time.Time) {
	for id, targets := range byID {
		if cc[id] == nil {
			cc[id] = &cachedContainer{firstSeen: now}
		}
		cc[id].targets = targets
	}
}

// retainShortLived returns list plus the targets of stopped containers that have not reached
// minTargetLifetime. It also returns the time until the first of these expires, or 0 if there are
// none.
func (cc containerCache) retainShortLived(list []*targetgroup.Group, now time.Time) ([]*targetgroup.Group, time.Duration) {
	listed := groupByContainer(list)
	cc.addContainers(listed, now)

	gone := &targetgroup.Group{Source: "gone"}
	var wait time.Duration
	for _, id := range slices.Sorted(maps.Keys(cc)) {
		c := cc[id]
		if listed[id] != nil {
			continue
		}

		left := minTargetLifetime - now.Sub(c.firstSeen)
		if left <= 0 {
			delete(cc, id)
			continue
		}

		gone.Targets = append(gone.Targets, c.targets...)
		if wait == 0 || left < wait {
			wait = left
		}
	}
	return append(slices.Clone(list), gone), wait
}
