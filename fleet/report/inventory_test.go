package report

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Of a component that has targets which only its own node reaches, nodes compare those that
// they share: the others differ on each of them.
func TestTargetsOfOneHostAreNoPartOfWhatNodesCompare(t *testing.T) {
	of := func(host uint64) inventory {
		return takeInventory([]status.Target{
			{Component: "a", Key: 7, Clustered: true, Interval: time.Minute},
			{Component: "a", Key: 1 + owner.Key(host), Interval: time.Minute},
			{Component: "b", Key: 9, Clustered: true, Interval: time.Minute},
		})
	}
	one, two := of(100).set("a"), of(200).set("a")
	if !one.clustered || one.hash != two.hash || len(one.targets) != 1 {
		t.Errorf("shared: %+v and %+v", one, two)
	}
	if n := len(of(100).sets); n != 3 {
		t.Errorf("%d sets", n)
	}
}

func TestFailureFromBeforeAReturnDoesNotCount(t *testing.T) {
	view := owner.NewView(
		owner.Member{Name: "a", From: at(0), Until: at(10)}, owner.Member{Name: "b", From: at(10), Until: at(100)}, owner.Member{Name: "a", From: at(100)})
	for scraped, want := range map[int]string{9: status.Unknown, 101: status.Down} {
		target := status.Target{Clustered: true, Interval: interval, Health: status.Down, Scrape: status.Scrape{At: at(scraped)}}
		if got := dropFormerFailure(&target, view, at(120)).Health; got != want {
			t.Errorf("a target that failed at %d is %s", scraped, got)
		}
	}
}
