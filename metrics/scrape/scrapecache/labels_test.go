package scrapecache

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/exposition"
)

func TestAPageCannotChooseItsTenant(t *testing.T) {
	f := func(tenantOfTarget string, honor bool, want string) {
		t.Helper()
		target := labels.NewBuilder(labels.EmptyLabels()).Set("__tenant_id__", tenantOfTarget).Labels()
		if got := (&Target{Labels: target}).addLabels(labels.FromStrings("__tenant_id__", "own"), honor).String(); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f("", false, `{exported___tenant_id__="own"}`)
	f("", true, `{exported___tenant_id__="own"}`)
	f("a", false, `{__tenant_id__="a", exported___tenant_id__="own"}`)
	f("a", true, `{__tenant_id__="a", exported___tenant_id__="own"}`)
}

func TestAnEmptyLabelDoesNotRemoveTheTargetsTenant(t *testing.T) {
	target := labels.FromStrings("__tenant_id__", "a")
	if got := (&Target{Labels: target}).addLabels(labels.FromStrings("__tenant_id__", ""), true); got != target {
		t.Errorf("got %s; want %s", got, target)
	}
}

func TestChangedRulesSeeTheTargetsTenant(t *testing.T) {
	var line exposition.Line
	if err := line.Parse([]byte(`m{__tenant_id__="own"} 1` + "\n")); err != nil {
		t.Fatal(err)
	}

	filter := revisionFilter{target: &Target{Labels: labels.FromStrings("__tenant_id__", "a")}, honorLabels: true}
	if got := filter.labelValue(&line, nil, "__tenant_id__"); got != "a" {
		t.Errorf("got %q; want a", got)
	}
}

func TestAPageCannotChangeAnEnforcedNamespace(t *testing.T) {
	target := &Target{Labels: labels.FromStrings("job", "pods", "namespace", "shop"), EnforcesNamespace: true}
	f := func(exposed, want string) {
		t.Helper()
		if got := target.addLabels(labels.FromStrings("job", "own", "namespace", exposed), true).String(); got != want {
			t.Errorf("got %s; want %s", got, want)
		}

		var line exposition.Line
		if err := line.Parse([]byte(`m{namespace="` + exposed + `"} 1` + "\n")); err != nil {
			t.Fatal(err)
		}
		filter := revisionFilter{target: target, honorLabels: true}
		if got := filter.labelValue(&line, nil, "namespace"); got != "shop" {
			t.Errorf("changed rules see the namespace %q", got)
		}
	}
	f("bank", `{exported_namespace="bank", job="own", namespace="shop"}`)
	f("shop", `{job="own", namespace="shop"}`)
	f("", `{job="own", namespace="shop"}`)
}
