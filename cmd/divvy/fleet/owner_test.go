package fleet

import (
	"testing"

	"github.com/divvy-collector/divvy/fleet/report"
)

func TestSelectorWithAURLIsNotAURL(t *testing.T) {
	for text, isSelector := range map[string]bool{
		`{instance="http://a/"}`:    true,
		`up{instance="http://a/"}`:  true,
		`instance="http://a/"`:      true,
		`instance=http://a/`:        true,
		`http://a/metrics?a=b`:      false,
		`http://a/?match={job="a"}`: false,
	} {
		var q report.Query
		err := parseTargetArg(&q, text)
		if err != nil || (q.Matchers == text) != isSelector || (q.URL == text) == isSelector {
			t.Errorf("%s: got matchers %q, URL %q, error %v", text, q.Matchers, q.URL, err)
		}
	}
}
