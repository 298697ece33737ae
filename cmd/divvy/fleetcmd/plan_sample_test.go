package fleetcmd

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/sandbox"
)

func TestSampleHasWholeLines(t *testing.T) {
	var sample sandbox.Sample
	err := addToSample(&sample, tap.Item{Text: `15 12 {job="a} {b"} {"trace.id"="1"} "x\n\x1b\xff"`}, plan.Source{})
	if err != nil {
		t.Fatal(err)
	}

	line := sample.Lines[0]
	if line.Tapped != 15 || line.Time != 12 {
		t.Errorf("got %+v", line)
	}
	if line.Labels.Get("job") != "a} {b" || line.Meta.Get("trace.id") != "1" || line.Text != "x\n\x1b\xff" {
		t.Errorf("got %+v", line)
	}
}

func TestSampleRejectsAlteredItems(t *testing.T) {
	f := func(text string, isOTLP bool, want string) {
		t.Helper()
		var sample sandbox.Sample
		err := addToSample(&sample, tap.Item{Text: text}, plan.Source{IsOTLP: isOTLP})
		if err == nil || !strings.Contains(err.Error(), want) || len(sample.Lines)+len(sample.Requests) > 0 {
			t.Errorf("%s: got %+v, %v", text, sample, err)
		}
	}
	f(`15 12 {job="a"} {} "GET /?token=(redacted)"`, false, "masks secrets")
	f(`{"resourceSpans":[{"schemaUrl":"/?token=(redacted)"}]}`, true, "masks secrets")
	f(`2026-01-02T03:04:05Z {job="a"} text`, false, "unknown format")
}

func TestSkippedItemsOnlyMakeTheSampleSmaller(t *testing.T) {
	f := func(notice tap.Item, wantError bool) {
		t.Helper()
		notice.Outcome = tap.Notice

		err := addToSample(&sandbox.Sample{}, notice, plan.Source{})
		if (err != nil) != wantError {
			t.Errorf("%+v gives the error %v", notice, err)
		}
	}

	f(tap.Item{Text: "any wording", Skipped: 3}, false)
	f(tap.Item{Text: "its items are missing: no response"}, true)
}
