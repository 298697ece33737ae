package prometheus

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// Series get the labels of the target that they match, also after the targets change.
func TestEnrichGivesSeriesTheLabelsOfTheirTarget(t *testing.T) {
	rec := sinktest.NewRecorder()
	body := func(region string) string {
		return `
			targets            = [{__address__ = "a:1", instance = "a", region = "` + region + `"}]
			target_match_label = "instance"
			forward_to         = [rec]`
	}
	r := componenttest.Start(t, newEnrich, body("eu"), map[string]any{"rec": args.Receiver{Sink: rec}})
	sink := componenttest.AwaitExport(r, func(enrichExports) bool { return true }).Receiver.Sink
	f := func(instance string, want ...string) {
		t.Helper()
		h := sink.Resolve(labels.FromStrings("__name__", "up", "instance", instance), nil)
		got := rec.Held()
		sink.Release([]telemetry.Handle{h})
		if diff := cmp.Diff(map[string]int{labels.FromStrings(want...).String(): 1}, got); diff != "" {
			t.Error(diff)
		}
	}
	f("a", "__name__", "up", "instance", "a", "region", "eu")
	f("b", "__name__", "up", "instance", "b")
	before := sink.Epoch()
	if err := r.Update(body("eu")); err != nil || sink.Epoch() != before {
		t.Errorf("the same targets have series resolved again: %v", err)
	}
	if err := r.Update(body("us")); err != nil || sink.Epoch() == before {
		t.Errorf("other targets do not: %v", err)
	}
	f("a", "__name__", "up", "instance", "a", "region", "us")
}
