package fleet

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestStrandedBacklogOutlivesItsEndpoint(t *testing.T) {
	now := time.Now()
	dead := Peer{Name: "b", Gone: true, Down: true}
	peer := dead
	var queues []status.Endpoint
	r := NewObserver(Config{
		Self:     "a",
		View:     cell.New(owner.View{}),
		Now:      func() time.Time { return now },
		Peers:    func() []Peer { return []Peer{peer} },
		Describe: func() Node { return Node{Name: "a", Queues: queues} },
	})

	newEndpoint := func(name string, seen time.Time) status.Endpoint {
		return status.Endpoint{Name: name, Stranded: []status.Backlog{{Node: "b", Items: 306, Seen: seen}}}
	}
	f := func(event string, after time.Duration, want string, endpoints ...status.Endpoint) {
		t.Helper()
		now = now.Add(after)
		queues = endpoints

		nodes := []Node{describeNode(r)}
		fleet := Status{At: now, Nodes: nodes, Backlogs: mergeBacklogs(nodes)}
		judgeLostNodes(&fleet)

		got := fmt.Sprintf("notes=%d", len(fleet.Notes))
		for _, b := range fleet.Backlogs {
			got += fmt.Sprintf(" items=%d loss=%t", b.Items, b.IsLoss)
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", event, got, want)
		}
	}
	const (
		delayed = "notes=0 items=306 loss=false"
		lost    = "notes=0 items=306 loss=true"
		noted   = "notes=1"
		absent  = "notes=0"
	)

	f("report to an earlier process", 0, delayed, newEndpoint("old", now.Add(-time.Second)))
	f("end of the wait for it", 0, absent)

	died := now
	f("death", 10*time.Second, delayed, newEndpoint("old", died))
	f("another URL", 10*time.Second, delayed, status.Endpoint{Name: "new"})
	f("no endpoint", 10*time.Second, lost)
	f("reopened endpoint", time.Second, lost, status.Endpoint{Name: "old"})
	f("restored report", 10*time.Second, lost, newEndpoint("old", died))
	f("renamed endpoint", time.Second, lost, newEndpoint("named", died))
	f("old loss", lostNodePeriod, noted)
	f("expiry", strandedTTL, absent)

	for _, returned := range []Peer{{Name: "b"}, {Name: "b", Gone: true, From: now.Add(time.Second)}} {
		f("another death", 0, delayed, newEndpoint("old", now))
		peer = returned
		f("return", 0, absent)
		peer = dead
		f("death without a backlog", 0, absent)
	}
}

func TestDepartureDuringASplitIsNeitherADeathNorALoss(t *testing.T) {
	start := time.Now()
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	serving := Peer{Name: "b", From: at(-100)}
	dead := Peer{Name: "b", From: at(-100), Down: true, DownAt: at(3)}
	leaving := Peer{Name: "b", From: at(-100), Until: at(10)}

	// The peer is serving at second 0, and has left at second 10. It last reports a backlog at the second seen.
	f := func(name string, atSecond6 Peer, seen int, want string) {
		t.Helper()
		now := start
		peer := serving
		var stranded []status.Backlog
		r := NewObserver(Config{
			Self:     "a",
			View:     cell.New(owner.View{}),
			Now:      func() time.Time { return now },
			Peers:    func() []Peer { return []Peer{peer} },
			Describe: func() Node { return Node{Name: "a", Queues: []status.Endpoint{{Stranded: stranded}}} },
		})
		r.updateTimeline(owner.View{})

		now = at(6)
		peer = atSecond6
		r.updateTimeline(owner.View{})

		now = at(25)
		peer.Gone = true
		stranded = []status.Backlog{{Node: "b", Items: 306, Seen: at(seen)}}
		describeNode(r)

		peer = leaving
		peer.Gone = true
		r.updateTimeline(owner.View{})

		fleet := Status{At: now, Nodes: []Node{describeNode(r)}}
		got := fmt.Sprintf("deaths=%d stranded=%d", len(fleet.ListDeaths()), len(mergeBacklogs(fleet.Nodes)))
		if got != want {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}

	f("this node was cut off", dead, 2, "deaths=0 stranded=0")
	f("this node was paused", serving, 2, "deaths=0 stranded=0")
	f("it has the last message nevertheless", serving, 12, "deaths=0 stranded=1")
	f("the peer was killed just after it had left", leaving, 8, "deaths=0 stranded=1")
}

// describeNode returns the node of o with its events and problems.
func describeNode(o *Observer) Node {
	n := o.cfg.Describe()
	o.Complete(&n, nil, nil)
	return n
}
