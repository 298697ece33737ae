package kubestate

import (
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A Shard names the objects of one target: "RESOURCE", or "pods/NAMESPACE".
type Shard string

// ShardLabel is the target label that distinguishes the series up and scrape_* of the shards. It is
// empty in every line of a page, so a scrape that honours labels omits it from all other series.
const ShardLabel = "shard"

// listShards returns the sorted shards of the resources. Without podNamespaces, all pods form one.
func listShards(resources map[string]*resource, podNamespaces []string) []Shard {
	var shards []Shard
	for name := range resources {
		if name != "pods" || len(podNamespaces) == 0 {
			shards = append(shards, Shard(name))
			continue
		}

		for _, namespace := range podNamespaces {
			shards = append(shards, Shard(name+"/"+namespace))
		}
	}

	slices.Sort(shards)
	return shards
}

// listKeys returns the watches that s needs, at least one. An empty list selects all namespaces.
func (s Shard) listKeys(namespaces []string) []watch.Key {
	resource, namespace, hasNamespace := strings.Cut(string(s), "/")
	switch {
	case hasNamespace:
		namespaces = []string{namespace}
	case len(namespaces) == 0 || !isNamespaced(resource):
		namespaces = []string{metav1.NamespaceAll}
	}

	var keys []watch.Key
	for _, namespace := range namespaces {
		keys = append(keys, watch.Key{Resource: resource, Namespace: namespace})
	}
	return keys
}

// horizon is longer than the lead of any announced change.
const horizon = time.Hour

// newAssignment returns a function that reports whether the node self is the owner or the successor
// of a target, at now or after an announced change.
func newAssignment(view owner.View, self string, now time.Time) func(owner.Locator) bool {
	datesOf := view.EffectiveTimesByLocator(now, now.Add(horizon))
	isSelf := func(m owner.Member, ok bool) bool { return ok && m.Name == self && !m.Peer }

	return func(locator owner.Locator) bool {
		isAssignedAt := func(t time.Time) bool {
			return isSelf(view.OwnerOf(locator, t)) || isSelf(view.SuccessorOf(locator, t))
		}
		return isAssignedAt(now) || slices.ContainsFunc(datesOf(locator), isAssignedAt)
	}
}
