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
	if got := describeCommonError([]DownGroup{{Err: "2s)", Count: 1}, {Err: cause, Count: 1}}, 2); got != ": "+cause {
		t.Errorf("got %q", got)
	}
}

func TestManyErrorsDoNotHideAJob(t *testing.T) {
	list := []Outage{{Job: "b", Cause: "x"}}
	for i := range 2 * maxDownErrors {
		list = append(list, Outage{Job: "a", Cause: strconv.Itoa(i)})
	}

	got := map[string]int{}
	for _, g := range groupOutages(list) {
		got[g.Job] += g.Count
	}
	if got["a"] != 2*maxDownErrors || got["b"] != 1 {
		t.Errorf("got %v", got)
	}
}
