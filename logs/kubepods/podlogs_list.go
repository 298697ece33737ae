package kubepods

import (
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	kube "k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A containerList holds the selected containers, and recomputes them only for pods that a change
// affects. One goroutine calls update, and any may call markChanged.
type containerList struct {
	groups     targetlist.Groups // by the key of the pod
	selections []podSelection
	namespaces map[string]kube.Set

	mu      sync.Mutex
	changed []string // keys of pods
}

func (l *containerList) markChanged(keys ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changed = append(l.changed, keys...)
}

// takeChanged returns the keys of the changed pods, each once.
func (l *containerList) takeChanged() []string {
	l.mu.Lock()
	keys := l.changed
	l.changed = nil
	l.mu.Unlock()

	slices.Sort(keys)
	return slices.Compact(keys)
}

// update returns the labels of all selected containers, ordered by pod and then by selection.
func (l *containerList) update(selections []podSelection, namespaces map[string]kube.Set, pods cache.Indexer) []telemetry.Labels {
	isSameSelection := slices.EqualFunc(selections, l.selections, func(a, b podSelection) bool {
		return a.object == b.object
	})
	for _, name := range pods.ListIndexFuncValues(cache.NamespaceIndex) {
		before, existed := l.namespaces[name]
		now, exists := namespaces[name]
		if !isSameSelection || exists != existed || !maps.Equal(now, before) {
			keys, _ := pods.IndexKeys(cache.NamespaceIndex, name) // the index exists
			l.markChanged(keys...)
		}
	}
	l.selections = selections
	l.namespaces = namespaces

	for _, key := range l.takeChanged() {
		var containers []telemetry.Labels
		item, _, _ := pods.GetByKey(key) // a cache does not fail
		if p, ok := item.(*corev1.Pod); ok && p.Spec.NodeName != "" {
			containers = selectContainers(selections, []*corev1.Pod{p}, namespaces)
		}
		l.groups.Set(key, containers)
	}

	return l.groups.List()
}
