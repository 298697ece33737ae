package ui

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMoreSourcesAreListedOnRequest(t *testing.T) {
	f := func(url string, want fleet.LogQuery) {
		t.Helper()
		if got := logQuery(newPageURL(httptest.NewRequest("GET", url, nil))); got != want {
			t.Errorf("%s: %+v; want %+v", url, got, want)
		}
	}
	f("/logs", fleet.LogQuery{Limit: initialSourceRows})
	f("/logs?all=yes", fleet.LogQuery{Limit: sourceRows})
	f("/logs?offset=12", fleet.LogQuery{Offset: 12, Limit: sourceRows})
	f("/logs?q=a&node=n&component=c&state=behind", fleet.LogQuery{Text: "a", Node: "n", Component: "c", State: "behind", Limit: sourceRows})
}

// The end of a long path distinguishes it from others.
func TestLongNamesKeepTheirEnd(t *testing.T) {
	row := sourceRow{Name: "/var/" + strings.Repeat("é<", 200) + "/app.log"}
	text := string(row.ShortName())
	_, shown, _ := strings.Cut(text, ">")
	if !strings.HasPrefix(shown, "/var/é&lt;") || !strings.HasSuffix(shown, "&lt;/app.log</span>") || strings.Count(shown, "é") > maxNameLength/2 {
		t.Errorf("shown is %s", shown)
	}
	row.Name = "/app\u202egol.log"
	if got := row.ShortName(); strings.Contains(string(got), "\u202e") || !strings.HasPrefix(string(got), "/app") {
		t.Errorf("a name with a bidirectional override is shown as %q", got)
	}
}

func TestLossesAreSeparatedFromDrops(t *testing.T) {
	deleted := status.Loss{Component: "loki.source.file.f", Reason: "deleted_files", Count: 5, Unit: "bytes"}
	read := []report.LogLoss{
		{Component: "loki.relabel.r", Reason: "rules", Count: 9, Wanted: true, Nodes: []string{"m"}},
		{Loss: deleted, Nodes: []string{"m"}},
		{Loss: deleted, Nodes: []string{"n"}},
	}
	want := [][]lossRow{
		{{"loki.source.file.f", read[1].Text(), "bytes", 10, []string{"m", "n"}}},
		{{"loki.relabel.r", "dropped by relabeling rules", "lines", 9, []string{"m"}}},
	}

	lost, dropped := sumLosses(read)
	if diff := cmp.Diff(want, [][]lossRow{lost, dropped}); diff != "" {
		t.Error(diff)
	}
}
