package ui

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func labelsOf(pairs ...string) telemetry.Labels { return labels.FromStrings(pairs...) }

func TestTraceNamesDroppingRule(t *testing.T) {
	trace := newRelabelTrace(status.Relabelling{
		Before: labelsOf("__address__", "a:1", "x", "1"),
		Steps: []status.Rule{
			{Rule: "replace", Labels: labelsOf("__address__", "a:1", "x", "2"), Kept: true},
			{Rule: "none", Labels: labelsOf("__address__", "a:1", "x", "2"), Kept: true},
			{Rule: "drop"},
		},
	})
	if !trace.Dropped || trace.By.Rule != "drop" || trace.By.Number != 3 || trace.Name() != "a:1" {
		t.Errorf("%+v", trace)
	}
	if diff := cmp.Diff([]labelChange{{"x", "changed", "1", "2"}}, trace.Steps[0].Changes); diff != "" {
		t.Error(diff)
	}
	if trace.Steps[1].Changes != nil {
		t.Errorf("a rule that did nothing changed %v", trace.Steps[1].Changes)
	}
}

// diffLabels reports each label once, and its result suffices to reconstruct the new labels.
func TestChangesLeadFromBeforeToAfter(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		some := func() map[string]string {
			m := map[string]string{}
			for range r.IntN(6) {
				m[string(rune('a'+r.IntN(6)))] = string(rune('0' + r.IntN(3)))
			}
			return m
		}
		before, after := some(), some()
		got, seen := map[string]string{}, map[string]bool{}
		for _, c := range diffLabels(labels.FromMap(before), labels.FromMap(after)) {
			if seen[c.Name] || c.Old != before[c.Name] {
				t.Fatalf("seed %d: %+v is wrong or reported twice", seed, c)
			}
			seen[c.Name] = true
			if c.Kind != "removed" {
				got[c.Name] = c.New
			}
		}
		if diff := cmp.Diff(after, got); diff != "" {
			t.Fatalf("seed %d: %s", seed, diff)
		}
	}
}

func TestFailedScrapesArePlottedSeparately(t *testing.T) {
	plots := scrapePlots([]status.Scrape{{Duration: 1e9, Samples: 5, Kept: 5}, {Duration: 2e9, Err: "no"}})
	text, err := plots[0].JSON()
	want := `{"title":"Duration","unit":"seconds","times":[-62135596800,-62135596800],"curves":[` +
		`{"name":"took","values":[1,null],"tone":"","points":true},{"name":"failed after","values":[null,2],"tone":"bad","points":true}]}`
	if diff := cmp.Diff(want, text); diff != "" || err != nil {
		t.Error(err, diff)
	}
	if len(plots[1].Curves) != 1 {
		t.Error("all samples were kept, and the plot shows that twice")
	}
	if scrapePlots(nil) != nil {
		t.Error("got plots without scrapes")
	}
}

type tryingFleet struct {
	*storedFleet
	tries int
}

func (f *tryingFleet) Try(context.Context, string, owner.Key) ([]targets.Trial, error) {
	f.tries++
	return []targets.Trial{{Node: "n1", IsOwner: true, Err: "<refused>"}, {Node: "n2", Bytes: 512, Duration: time.Millisecond}}, nil
}

func TestTargetThatIsDownIsTriedOnRequestOnly(t *testing.T) {
	u, stored := loadFixture(t, "broken")
	stored.One.Err = "connection refused"
	stored.One.Scrapes = nil
	stored.One.Known = []string{"n1", "n2"}
	fleet := &tryingFleet{storedFleet: stored}
	u.cfg.Fleet = fleet
	path := fmt.Sprintf("/target?component=%s&key=%d", stored.One.Component, stored.One.Key)
	if _, page := getMain(t, u, path); !strings.Contains(page, "Try from another node") || fleet.tries > 0 {
		t.Errorf("%d tries: %s", fleet.tries, page)
	}
	_, page := getMain(t, u, path+"&try=1")
	for _, want := range []string{"n1 (owner)", "&lt;refused&gt;", "512 B"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q: %s", want, page)
		}
	}
}
