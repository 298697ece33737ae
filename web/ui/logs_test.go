package ui

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestMoreSourcesAreListedOnRequest(t *testing.T) {
	f := func(url string, want report.LogQuery) {
		t.Helper()
		if got := logQuery(newPageURL(httptest.NewRequest("GET", url, nil))); got != want {
			t.Errorf("%s: %+v; want %+v", url, got, want)
		}
	}
	f("/logs", report.LogQuery{Limit: initialSourceRows})
	f("/logs?all=yes", report.LogQuery{Limit: sourceRows})
	f("/logs?offset=12", report.LogQuery{Offset: 12, Limit: sourceRows})
	f("/logs?q=a&node=n&component=c&state=behind", report.LogQuery{Text: "a", Node: "n", Component: "c", State: "behind", Limit: sourceRows})
}

// A component that sends logs and reads none is shown with its endpoints alone.
func TestLogsOfAComponentThatSends(t *testing.T) {
	f := report.Fleet{Asked: "n", Nodes: []report.Node{{Name: "n", Queues: []status.Endpoint{
		{Component: "loki.write.a", Name: "a", Unit: status.Lines}, {Component: "loki.write.b", Name: "b", Unit: status.Lines},
		{Component: "prometheus.remote_write.c", Name: "c"},
	}}}}
	show := func(url string, reads bool, endpoints int) {
		t.Helper()
		page := listLogs(newPageURL(httptest.NewRequest("GET", url, nil)), f, report.LogPage{Components: []string{"loki.source.file.x"}}, nil)
		if page.Reads != reads || len(page.Endpoints.Rows) != endpoints {
			t.Errorf("%s: reads %t, %d endpoints", url, page.Reads, len(page.Endpoints.Rows))
		}
	}
	show("/logs", true, 2)
	show("/logs?component=loki.source.file.x", true, 2)
	show("/logs?component=loki.write.b", false, 1)
}

// The end of a long path distinguishes it from others.
func TestLongNamesKeepTheirEnd(t *testing.T) {
	row := sourceRow{LogSource: report.LogSource{Source: status.Source{Name: "/var/" + strings.Repeat("é<", 200) + "/app.log"}}}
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

func TestLossesAreSummed(t *testing.T) {
	endpoint := status.Endpoint{Component: "loki.write.a", Unit: status.Lines, Dropped: map[string]int64{"line_too_long": 2, "none": 0}}
	f := report.Fleet{Nodes: []report.Node{{Name: "m", Queues: []status.Endpoint{endpoint}}, {Name: "n", Queues: []status.Endpoint{endpoint}}}}
	read := []report.LogLoss{
		{Loss: status.Loss{Component: "loki.relabel.r", Reason: "rules", Count: 9, Wanted: true}, Nodes: []string{"m"}},
		{Loss: status.Loss{Component: "loki.source.file.f", Reason: "deleted_files", Count: 5, Unit: "bytes"}, Nodes: []string{"n"}},
	}
	want := []lossRow{
		{"loki.write.a", "longer than the receiver accepts", "lines", 4, []string{"m", "n"}, false},
		{"loki.source.file.f", read[1].Text(), "bytes", 5, []string{"n"}, false},
		{"loki.relabel.r", "dropped by relabeling rules", "lines", 9, []string{"m"}, true},
	}
	if diff := cmp.Diff(want, sumLosses(f, read, report.LogQuery{})); diff != "" {
		t.Error(diff)
	}
	if got := sumLosses(f, nil, report.LogQuery{Node: "n"}); len(got) != 1 || got[0].Count != 2 {
		t.Errorf("of one node: %+v", got)
	}
}
