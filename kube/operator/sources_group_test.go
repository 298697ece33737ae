package operator

import (
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// Prometheus' discoverers, which serve ScrapeConfigs, keep the annotation.
func TestGroupsOmitManifests(t *testing.T) {
	g := newGroup(&targetgroup.Group{Labels: model.LabelSet{
		"__meta_kubernetes_pod_annotation_kubectl_kubernetes_io_last_applied_configuration": "password",
		"__meta_kubernetes_pod_annotation_team":                                             "shop",
	}})
	if got := g.Shared.String(); got != `{__meta_kubernetes_pod_annotation_team="shop"}` {
		t.Errorf("got %s", got)
	}
}
