package discovery

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// newLiveEnv returns an Env with live debugging.
func newLiveEnv(t *testing.T) component.Env {
	e, _, _ := componenttest.NewEnv(t)
	e.Live, e.Flow = new(live.Feed), new(live.Flow)
	return e
}

// checkLiveLines compares the lines that w has received since the last call.
func checkLiveLines(t *testing.T, w *live.Watcher, want ...string) {
	t.Helper()
	got, _ := w.Take()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// A new watcher receives the latest list and then each new one, without passwords.
func TestTargetsAreShown(t *testing.T) {
	e := newLiveEnv(t)
	show := adapter.ShowTargets(e)
	early := e.Live.Watch(1)
	show([]telemetry.Target{labels.FromStrings("__address__", "a:1")})
	late := e.Live.Watch(1)
	for _, w := range []*live.Watcher{early, late} {
		checkLiveLines(t, w, "targets: 1 found", `target: {__address__="a:1"}`)
	}
	show([]telemetry.Target{labels.FromStrings("__address__", "me:hush@b:1"), labels.FromStrings("__address__", "c:1")})
	checkLiveLines(t, early, "targets: 2 found", `target: {__address__="me:(redacted)@b:1"}`, `target: {__address__="c:1"}`)
	if e.Flow.Count() != 3 {
		t.Errorf("counted %d targets", e.Flow.Count())
	}
}

// The result for each target is shown immediately and after each update.
func TestRelabelledTargetsAreShown(t *testing.T) {
	const rules = `
		rule {
			source_labels = ["__address__"]
			regex         = "b.*"
			action        = "drop"
		}
		rule {
			target_label = "x"
			replacement  = "1"
		}`
	var a targetRules
	if err := componenttest.Evaluate(t, `targets = [{"__address__" = "a"}, {"__address__" = "b"}]`+rules, &a, nil); err != nil {
		t.Fatal(err)
	}
	e := newLiveEnv(t)
	r, err := newDiscoveryRelabel(e, a)
	if err != nil {
		t.Fatal(err)
	}
	w := e.Live.Watch(1)
	checkLiveLines(t, w, `{__address__="a"} => {__address__="a", x="1"}`, `{__address__="b"} => dropped`)
	a.Targets = a.Targets[:1]
	if err := r.Update(a); err != nil {
		t.Fatal(err)
	}
	checkLiveLines(t, w, `{__address__="a"} => {__address__="a", x="1"}`)
	if e.Flow.Count() != 2 {
		t.Errorf("counted %d targets", e.Flow.Count())
	}
}
