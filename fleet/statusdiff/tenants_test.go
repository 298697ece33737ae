package statusdiff

import (
	"fmt"
	"testing"
)

func TestRejectionOfAnotherTenantIsNew(t *testing.T) {
	rejecting := func(tenant string) string {
		return fmt.Sprintf(`{"verdict": [], "nodes": [{"name": "a"}], "problems": [
			{"code": "receiver-rejects", "severity": "lost", "component": "w", "runbook": "r", "tenant": %q}]}`, tenant)
	}
	f := func(before, after, want string) {
		t.Helper()
		if got := listNew(t, rejecting(before), rejecting(after)); got != want {
			t.Errorf("%q, then %q: got %q; want %q", before, after, got, want)
		}
	}

	f("shop", "shop", "")
	f("", "shop", "")
	f("shop", "bank", "lost receiver-rejects w")
}
