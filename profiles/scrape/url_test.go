package scrape

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestAQueryInThePathGivesParameters(t *testing.T) {
	target := labels.FromStrings("__address__", "shop:80", "__scheme__", "http", prefixLabel, "/app")
	const want = "http://shop:80/app/profile?gc=1&seconds=3"
	if got := targetURL(&Config{}, target, "/profile?seconds=3&gc=1", 14); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
