package operator

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A targetGroup holds the targets of one discovered object, such as a pod, a service or a file. It is
// immutable.
type targetGroup struct {
	Shared  labels.Labels   // common to all targets; a target's own labels take precedence
	Targets []labels.Labels // sorted by labels
}

// newGroup converts a discoverer's target group.
func newGroup(g *targetgroup.Group) *targetGroup {
	out := &targetGroup{Shared: convertLabels(g.Labels), Targets: make([]labels.Labels, len(g.Targets))}
	for i, t := range g.Targets {
		out.Targets[i] = convertLabels(t)
	}

	// Some discoverers send targets in the order of a map.
	slices.SortFunc(out.Targets, labels.Compare)
	return out
}

// equal reports whether g and other have the same labels and targets. A removed group is nil.
func (g *targetGroup) equal(other *targetGroup) bool {
	if g == nil || other == nil {
		return g == other
	}
	return labels.Equal(g.Shared, other.Shared) && slices.EqualFunc(g.Targets, other.Targets, labels.Equal)
}

// convertLabels converts a label set. It omits manifests, and empty labels, which are equivalent to
// absent ones.
func convertLabels(set model.LabelSet) labels.Labels {
	b := labels.NewScratchBuilder(len(set))
	for name, value := range set {
		if value != "" && !targetlist.IsManifestLabel(name) {
			b.Add(string(name), string(value))
		}
	}

	b.Sort()
	return b.Labels()
}
