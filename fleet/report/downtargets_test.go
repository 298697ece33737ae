package report

import (
	"strconv"
	"testing"
)

func TestScrapeErrorKeepsTheReasonBeforeTheLabels(t *testing.T) {
	const reason = "metric name or label name is invalid"
	if got := summariseScrapeError(reason + `: {"3scale"="on", __name__="a"}`); got != reason {
		t.Errorf("got %q", got)
	}
}

func TestTimeoutOfAnOlderBuildKeepsItsReason(t *testing.T) {
	const reason = "context deadline exceeded (scrape_timeout: 2s)"
	if got := summariseScrapeError(`Get "http://a:1/metrics": ` + reason); got != reason {
		t.Errorf("got %q", got)
	}

	const cause = "the scrape timed out after 2s (scrape_timeout)"
	node := Node{Down: []DownGroup{{Err: "2s)", Count: 1}, {Err: cause, Count: 1}}}
	if got := listTargetProblems([]Node{node})[0].Text; got != "2 targets down: "+cause {
		t.Errorf("got %q", got)
	}
}

func TestManyErrorsDoNotHideAJob(t *testing.T) {
	list := []Outage{{Job: "b", Cause: "x"}}
	for i := range 2 * maxDownGroups {
		list = append(list, Outage{Job: "a", Cause: strconv.Itoa(i)})
	}

	got := map[string]int{}
	for _, g := range groupOutages(list, nil) {
		got[g.Job] += g.Count
	}
	if got["a"] != 2*maxDownGroups || got["b"] != 1 {
		t.Errorf("got %v", got)
	}
}
