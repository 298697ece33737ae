package targetlist

import (
	"context"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Group has the targets of one source, such as a pod. A Group without targets removes its source.
type Group struct {
	Source  string
	Targets []telemetry.Target

	IsUrgent bool // the node may have to scrape these targets within seconds
	IsNew    bool // a pod or container has started, whose log may exist only for seconds
}

// A Discoverer sends groups with packed labels, which take less than half the memory of the maps in
// Prometheus' groups.
type Discoverer interface {
	// RunPacked sends the groups that have changed, until ctx is done.
	RunPacked(ctx context.Context, updates chan<- []Group)
}

// IsManifestLabel reports whether a label stands for the annotation in which kubectl apply keeps a
// whole object. No target has it, because it includes the environment and commands of containers.
func IsManifestLabel(name model.LabelName) bool {
	return strings.HasSuffix(string(name), "_kubectl_kubernetes_io_last_applied_configuration")
}

// Pack returns targets with their shared labels, as valid UTF-8. A target's own label wins.
func Pack(shared model.LabelSet, targets []model.LabelSet) []telemetry.Target {
	if len(targets) == 0 {
		return nil
	}

	packed := make([]telemetry.Target, len(targets))
	b := labels.NewBuilder(labels.EmptyLabels())
	for i, own := range targets {
		b.Reset(labels.EmptyLabels())
		for _, set := range []model.LabelSet{shared, own} {
			for name, value := range set {
				if !IsManifestLabel(name) {
					b.Set(telemetry.Text(string(name)), telemetry.Text(string(value)))
				}
			}
		}
		packed[i] = b.Labels()
	}
	return packed
}

// PackGroups converts the groups that a discoverer of Prometheus has sent.
func PackGroups(list []*targetgroup.Group) []Group {
	packed := make([]Group, 0, len(list))
	for _, g := range list {
		if g != nil {
			packed = append(packed, Group{Source: g.Source, Targets: Pack(g.Labels, g.Targets)})
		}
	}
	return packed
}
