package report

import "testing"

func TestScrapeErrorKeepsTheReasonBeforeTheLabels(t *testing.T) {
	const reason = "metric name or label name is invalid"
	if got := summariseScrapeError(reason + `: {"3scale"="on", __name__="a"}`); got != reason {
		t.Errorf("got %q", got)
	}
}
