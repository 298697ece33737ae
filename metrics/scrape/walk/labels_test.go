package walk

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestAPageCannotChooseItsTenant(t *testing.T) {
	f := func(tenantOfTarget string, honor bool, want string) {
		t.Helper()
		target := labels.NewBuilder(labels.EmptyLabels()).Set("__tenant_id__", tenantOfTarget).Labels()
		if got := addTargetLabels(labels.FromStrings("__tenant_id__", "own"), target, honor).String(); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f("", false, `{exported___tenant_id__="own"}`)
	f("", true, `{exported___tenant_id__="own"}`)
	f("a", false, `{__tenant_id__="a", exported___tenant_id__="own"}`)
	f("a", true, `{__tenant_id__="a", exported___tenant_id__="own"}`)
}
