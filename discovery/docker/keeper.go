package docker

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// minTargetLifetime is how long a container is a target at least.
const minTargetLifetime = 10 * time.Second

// labelID names a container.
const labelID = "__meta_docker_container_id"

// A containerCache knows the containers that were listed, by ID.
type containerCache map[model.LabelValue]*cachedContainer

// A cachedContainer has a target for each port and network.
type cachedContainer struct {
	firstSeen time.Time // when it was listed first
	targets   []model.LabelSet
}

// retainShortLived returns list with the targets of containers that are gone already, though they were
// there for a moment only, and for how long that holds; 0: until there is another list.
func (k containerCache) retainShortLived(list []*targetgroup.Group, now time.Time) ([]*targetgroup.Group, time.Duration) {
	listed := map[model.LabelValue][]model.LabelSet{}
	for _, g := range list {
		for _, t := range g.Targets {
			listed[t[labelID]] = append(listed[t[labelID]], t)
		}
	}
	for id, targets := range listed {
		if k[id] == nil {
			k[id] = &cachedContainer{firstSeen: now}
		}
		k[id].targets = targets
	}
	gone, wait := &targetgroup.Group{Source: "gone"}, time.Duration(0)
	for _, id := range slices.Sorted(maps.Keys(k)) {
		c := k[id]
		if listed[id] != nil {
			continue
		}
		left := minTargetLifetime - now.Sub(c.firstSeen)
		if left <= 0 {
			delete(k, id)
			continue
		}
		gone.Targets = append(gone.Targets, c.targets...)
		if wait == 0 || left < wait {
			wait = left
		}
	}
	return append(slices.Clone(list), gone), wait
}
