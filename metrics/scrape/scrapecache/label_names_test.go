package scrapecache

import (
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

func TestLegacySchemeAppliesOnlyToThePage(t *testing.T) {
	r := &Rules{ValidationScheme: model.LegacyValidation}
	target := &Target{Labels: labels.FromStrings("my-team", "shop")}

	if got, err := r.completeLabels(labels.FromStrings("__name__", "m"), target); err != nil || !got.Has("my-team") {
		t.Errorf("got %s, %v; want the label of the target", got, err)
	}
	if got, err := r.completeLabels(labels.FromStrings("__name__", "m", "a.b", "c"), target); err == nil {
		t.Errorf("got %s; want an error", got)
	}
}
