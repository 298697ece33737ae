package sharding

import (
	"math"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

const placedCounters = 40

// newCounterNode returns a single node with all shards, and a function that adds a value to each of
// its counters.
func newCounterNode(run string) (n *Node, add func(at time.Time, v float64)) {
	descriptors := map[wire.GroupID]string{}
	n = New(Config{
		Self:           "a",
		NewRun:         func() string { return run },
		FindDescriptor: func(id wire.GroupID) string { return descriptors[id] },
	})
	n.SetTiming(10*time.Second, time.Second)
	n.SetView(owner.Alone("a"))

	return n, func(at time.Time, v float64) {
		for i := range placedCounters {
			var id wire.Identity
			rule := aggregation.Rule{Without: []string{"pod"}, Function: "counter"}
			id.Compute(&rule, labels.FromStrings("__name__", "m", "job", strconv.Itoa(i), "pod", "x"), nil)

			descriptors[id.Series.Group] = string(id.Descriptor)
			n.Add(&Input{Series: id.Series}, at.UnixMilli(), v)
		}
	}
}

// The file is placed by ID, as 0.6.0 saves it at a clean stop. Each counter is written up to 101, and
// has a queued sample of 103.
func TestStoredStateWithPlacementByIDKeepsItsBaselines(t *testing.T) {
	file, err := os.ReadFile("testdata/state-by-id")
	if err != nil {
		t.Fatal(err)
	}

	n, add := newCounterNode("new")
	if err := n.Restore(afterSeconds(23), file); err != nil {
		t.Fatal(err)
	}
	n.Advance(afterSeconds(23))
	add(afterSeconds(24), 110)

	total := 0.0
	for at := afterSeconds(36); !n.Next().After(at); {
		for _, out := range n.Advance(at).Outputs {
			for _, p := range out.Points {
				if p.Run == "new" && !math.IsNaN(p.V) {
					total += p.V
				}
			}
		}
	}
	if want := placedCounters * (110.0 - 101); total != want {
		t.Errorf("the counters have increased by %v; want %v", total, want)
	}
}
