package owner

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

func TestFetchKeyDependsOnTheURLOnly(t *testing.T) {
	// All builds must agree on the value.
	key := FetchKey(labels.FromStrings("__address__", "a:1"))
	if key != 6842593950031799346 {
		t.Errorf("the key is %d", key)
	}
	for name, counts := range map[string]bool{
		"__scheme__": true, "__metrics_path__": true, "__param_target": true, "__profile_path__": true, "__profile_path_prefix__": true,
		"instance": false, "job": false, "__meta_zone": false, "__scrape_interval__": false,
	} {
		if got := FetchKey(labels.FromStrings("__address__", "a:1", name, "x")) != key; got != counts {
			t.Errorf("%s changes the key: %t", name, got)
		}
	}
}

func TestLocateUsesTheKeyThatAllServingMembersKnow(t *testing.T) {
	at := func(s int64) time.Time { return time.Unix(s, 0) }
	view := NewView(
		Member{Name: "new", KnowsFetchKeys: true}, Member{Name: "alloy", Foreign: true, Until: at(10)},
		Member{Name: "old", Until: at(20)}, Member{Name: "old", From: at(30)},
	)
	for s, want := range map[int64]Key{9: 2, 10: 1, 19: 1, 20: 3, 29: 3, 30: 1} {
		if got := view.Locate(Locator{Key: 1, Foreign: 2, Fetch: 3}, at(s)); got != want {
			t.Errorf("at %d: key %d, want %d", s, got, want)
		}
	}
}
