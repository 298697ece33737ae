package targets

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Nodes compare only the clustered targets of a component, because the local ones differ on each
// node.
func TestLocalTargetsAreNotCompared(t *testing.T) {
	inventoryOf := func(host uint64) inventory {
		return newInventory([]status.Target{
			{Component: "a", Key: 7, Clustered: true, Interval: time.Minute},
			{Component: "a", Key: 1 + owner.Key(host), Interval: time.Minute},
			{Component: "b", Key: 9, Clustered: true, Interval: time.Minute},
		})
	}
	one, two := inventoryOf(100).findSet("a"), inventoryOf(200).findSet("a")
	if !one.clustered || one.hash != two.hash || len(one.targets) != 1 {
		t.Errorf("shared: %+v and %+v", one, two)
	}
	if n := len(inventoryOf(100).sets); n != 3 {
		t.Errorf("%d sets", n)
	}
}

func TestFailureFromBeforeAReturnDoesNotCount(t *testing.T) {
	view := owner.NewView(
		owner.Member{Name: "a", From: at(0), Until: at(10)}, owner.Member{Name: "b", From: at(10), Until: at(100)}, owner.Member{Name: "a", From: at(100)})
	for scraped, want := range map[int]int{9: 0, 101: 1} {
		target := status.Target{Clustered: true, Interval: interval, Health: status.Down, At: at(scraped)}
		r := newSingleFinder(Config{
			Self: "a", View: cell.New(view), Now: func() time.Time { return at(120) },
			List: func() []status.Target { return []status.Target{target} },
		})
		if got := r.local.loadSummary().load.Failing; got != want {
			t.Errorf("after a failure at %d, %d targets are down", scraped, got)
		}
	}
}

func TestSummaryHasTheTotalsOfTheInventory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var targets, scraped []status.Target
	for key := range owner.Key(200) {
		x := status.Target{
			Component: []string{"a", "b"}[random.IntN(2)], Key: key << 56, Clustered: random.IntN(4) > 0,
			Interval: time.Duration(1+random.IntN(2)) * time.Second, Health: status.Unknown,
		}
		if random.IntN(3) == 0 {
			x.Health, x.Scrape = []string{status.Up, status.Down}[random.IntN(2)], status.Scrape{At: at(0), Samples: random.IntN(9)}
			scraped = append(scraped, x)
		}
		targets = append(targets, x)
	}
	r := newSingleFinder(Config{
		Self: "a", View: cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"})), Now: func() time.Time { return at(1) },
		List: func() []status.Target { return slices.Clone(targets) }, Summaries: slices.Values(targets),
	})
	got, want := r.local.loadSummary(), r.local.loadInventory()
	if !slices.Equal(got.digests(), want.digests()) || got.load != want.load || got.load.Failing == 0 {
		t.Errorf("got %v and %+v, want %v and %+v", got.digests(), got.load, want.digests(), want.load)
	}
	if n := len(slices.Collect(got.allTargets)); n != len(scraped) {
		t.Errorf("the summary keeps %d targets, want %d", n, len(scraped))
	}
	r.dropInventories(at(3600))
	if inv, _ := r.local.inventory.Peek(at(3600)); inv.sets != nil {
		t.Error("an unused inventory is kept")
	}
}
