package targets

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// An attachment holds the labels that pods get from their nodes, or from their namespaces.
type attachment struct {
	prefix     string                      // of the attached labels
	nameLabel  string                      // the label of a pod that names its object
	isRequired bool                        // a pod without such an object has no targets
	objects    map[string]telemetry.Labels // by name
}

func attachNodes() *attachment {
	return &attachment{
		prefix:     metaPrefix + "node_",
		nameLabel:  metaPrefix + "pod_node_name",
		isRequired: true,
		objects:    map[string]telemetry.Labels{},
	}
}

func attachNamespaces() *attachment {
	return &attachment{
		prefix:    metaPrefix + "namespace_",
		nameLabel: metaPrefix + "namespace",
		objects:   map[string]telemetry.Labels{},
	}
}

// A targetTable has the targets of all pods. It does no I/O.
type targetTable struct {
	pods        map[watch.Key]podSet
	attachments []*attachment
}

// A podSet has the targets of the pods of one watch by source, with the attached labels.
type podSet map[string][]telemetry.Target

// applyPods applies a change of a watch of pods. It returns the groups that may have changed.
func (t *targetTable) applyPods(key watch.Key, c change) (groups []targetlist.Group) {
	pods := t.pods[key]
	if pods == nil {
		pods = podSet{}
		t.pods[key] = pods
	}

	if c.isComplete {
		listed := c.listKeys()
		for source := range pods {
			if !listed[source] {
				groups = append(groups, t.setPod(pods, source, nil))
			}
		}
	}
	for _, o := range c.objects {
		groups = append(groups, t.setPod(pods, o.key, o.labels))
	}

	if len(pods) == 0 {
		delete(t.pods, key)
	}
	return groups
}

// applyAttached applies a change of the objects of an attachment, and returns the groups of their pods.
func (t *targetTable) applyAttached(a *attachment, c change) (groups []targetlist.Group) {
	isChanged := map[string]bool{}
	if c.isComplete {
		listed := c.listKeys()
		for name := range a.objects {
			if !listed[name] {
				delete(a.objects, name)
				isChanged[name] = true
			}
		}
	}

	for _, o := range c.objects {
		if old, exists := a.objects[o.key]; len(o.labels) == 0 {
			delete(a.objects, o.key)
			isChanged[o.key] = true
		} else if !exists || old != o.labels[0] {
			a.objects[o.key] = o.labels[0]
			isChanged[o.key] = true
		}
	}
	if len(isChanged) == 0 { // most updates of nodes are about their status
		return nil
	}

	for _, pods := range t.pods {
		for source, targets := range pods {
			if isChanged[targets[0].Get(a.nameLabel)] {
				groups = append(groups, t.setPod(pods, source, targets))
			}
		}
	}
	return groups
}

// setPod stores the targets of a pod with the current attached labels.
func (t *targetTable) setPod(pods podSet, source string, targets []telemetry.Target) targetlist.Group {
	if len(targets) == 0 {
		delete(pods, source)
		return targetlist.Group{Source: source}
	}

	isVisible := true
	for _, a := range t.attachments {
		attached, exists := a.objects[targets[0].Get(a.nameLabel)]
		targets = replaceLabels(targets, a.prefix, attached)
		if a.isRequired && !exists {
			isVisible = false
		}
	}

	old := pods[source]
	if slices.Equal(old, targets) {
		targets = old // the consumers hold this copy
	}
	pods[source] = targets

	if !isVisible {
		return targetlist.Group{Source: source}
	}
	return targetlist.Group{Source: source, Targets: targets, IsNew: hasNewContainer(old, targets)}
}

// hasNewContainer reports whether targets are the first ones of a pod, or whether one of its
// containers has started since old. The order of a pod's targets never changes.
func hasNewContainer(old, targets []telemetry.Target) bool {
	const id = metaPrefix + "pod_container_id"
	return !slices.EqualFunc(old, targets, func(a, b telemetry.Target) bool { return a.Get(id) == b.Get(id) })
}

// replaceLabels returns targets in which attached replaces the labels with a prefix.
func replaceLabels(targets []telemetry.Target, prefix string, attached telemetry.Labels) []telemetry.Target {
	replaced := make([]telemetry.Target, len(targets))
	b := labels.NewBuilder(labels.EmptyLabels())
	for i, target := range targets {
		b.Reset(target)
		target.Range(func(l labels.Label) {
			if strings.HasPrefix(l.Name, prefix) && !attached.Has(l.Name) {
				b.Del(l.Name)
			}
		})
		attached.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
		replaced[i] = b.Labels()
	}
	return replaced
}
