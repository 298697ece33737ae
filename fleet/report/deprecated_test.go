package report

import (
	"reflect"
	"testing"
	"testing/synctest"
)

func TestVerdictReturnsProblemTexts(t *testing.T) {
	f := func(stopped bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, "a", "b")
			w.nodes["b"].stopped.Store(stopped)
			got := w.nodes["a"].Verdict(t.Context())
			want := w.nodes["a"].Fleet(t.Context()).Verdict
			// DeepEqual distinguishes an empty slice from nil, as JSON does.
			if !reflect.DeepEqual(got, want) || (len(got) > 0) != stopped {
				t.Errorf("with stopped=%v, Verdict() = %#v; want %#v", stopped, got, want)
			}
		})
	}
	f(false)
	f(true)
}
