package report

import (
	"strconv"
	"strings"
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
	for _, g := range groupOutages(list, nil, nil) {
		got[g.Job] += g.Count
	}
	if got["a"] != 2*maxDownGroups || got["b"] != 1 {
		t.Errorf("got %v", got)
	}
}

func TestDownPodsNameTheirHosts(t *testing.T) {
	down := []Outage{{Key: 1, Job: "agent", Cause: "refused"}, {Key: 2, Job: "agent", Cause: "refused"}}
	groups := groupOutages(down, nil, map[rowKey]string{{key: 1}: "n7", {key: 2}: "n3"})

	if got := listTargetProblems([]Node{{Name: "a", Down: groups}}); len(got) != 1 || !strings.HasSuffix(got[0].Cause, "; on host n3, n7") {
		t.Errorf("got %+v", got)
	}
}
