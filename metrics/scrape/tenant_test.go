package scrape

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestTheTenantOfATargetIsAddedToItsSeries(t *testing.T) {
	target := labels.FromStrings("__address__", "a:80", "__tenant_id__", "shop", "__tmp", "x", "job", "j")
	got, err := publicLabels(labels.NewBuilder(target))
	if want := `{__tenant_id__="shop", job="j"}`; err != nil || got.String() != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
