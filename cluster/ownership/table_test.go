package ownership

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// startCluster returns a cluster in which a runs the item until the first of periods.
func startCluster(t *testing.T, periods ...ownerPeriod) *cluster {
	t.Helper()
	c := newCluster(t, buildView(append([]ownerPeriod{{"a", 0}}, periods...)...))
	c.expect(1, "0.0 a starts after ")
	return c
}

func TestNodeThatStandsAsideHandsOverAndTakesBack(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10})
	c.expect(170, "10.0 a stops", "10.1 b starts after a")
	c.setView(buildView(ownerPeriod{"a", 0}, ownerPeriod{"b", 10}, ownerPeriod{"a", 180}))
	c.expect(220, "180.0 b stops", "180.1 a starts after ab")
}

func TestStateSkipsAnOwnerThatIsAboutToLeave(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"c", 10.5})
	c.nodes["b"].isMuted = true
	c.expect(40, "10.0 a stops", "10.5 c starts after a")
}

func TestItemThatReturnsStartsAfterItsPreviousRun(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"a", 12})
	c.stopTime = 5 * time.Second
	c.expect(40, "10.0 a stops", "15.2 a starts after a")
}

func TestPeerOwnershipBetweenTwoTurnsIsNoticed(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"a", 12})
	c.nodes["a"].busyUntil = at(13)
	c.expect(40, "13.0 a stops", "13.2 a starts after a")
}

func TestUnusedStateIsForwarded(t *testing.T) {
	c := startCluster(t)
	c.setView(buildView(ownerPeriod{"a", 0}, ownerPeriod{"c", 10}))
	c.nodes["a"].view = buildView(ownerPeriod{"a", 0}, ownerPeriod{"b", 10})
	c.expect(40, "10.0 a stops", "11.1 c starts after a")
}

func TestForwardingEndsWhenNodesDisagree(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10})
	c.nodes["b"].view = buildView(ownerPeriod{"a", 0})
	c.expect(60, "10.0 a stops")
	if len(c.sent) != 1+handover.MaxHops {
		t.Errorf("sent %+v", c.sent)
	}
}

func TestWaitEndsAtTheTimeoutOrWhenTheFormerOwnerDies(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"c", 30})
	c.nodes["a"].isMuted, c.nodes["b"].isMuted = true, true
	c.expect(32, "10.0 a stops", "25.0 b starts after ", "30.0 b stops")
	c.nodes["b"].isDead, c.nodes["c"].isNewView = true, true
	c.expect(60, "32.0 c starts after ")
}

func TestClosedTableSendsStatesToTheNextOwner(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"c", 12})
	c.nodes["a"].Close(c.now)
	c.expect(2, "1.0 a stops")
	c.nodes["b"].Close(c.now) // it has received the state, and has not used it
	c.nodes["a"].busyUntil, c.nodes["b"].busyUntil = at(99), at(99)
	c.expect(40, "12.0 c starts after a")
}

func TestMessageAboutAnUnknownItemIsKeptForAMinute(t *testing.T) {
	f := func(listed float64, want string) {
		t.Helper()
		c := startCluster(t, ownerPeriod{"b", 10})
		c.setKeys("b")
		for second := 11.0; second <= listed; second++ {
			c.runUntil(second)
			c.nodes["b"].isNewView = true
		}
		c.setKeys("b", key+1) // with other labels
		c.expect(listed+1, "10.0 a stops", want)
	}
	f(11, "11.0 b starts after a")
	f(60, "60.0 b starts after a")
	f(80, "80.0 b starts after ")
}

// The log of a short pod no longer exists after the timeout.
func TestItemThatAppearsJustAfterAMoveStartsPromptly(t *testing.T) {
	f := func(listedByFormer, listedByOwner float64, want string) {
		t.Helper()
		c := newCluster(t, buildView(ownerPeriod{"a", 0}, ownerPeriod{"b", 10}))
		for name, listed := range map[string]float64{"a": listedByFormer, "b": listedByOwner, "c": 11} {
			c.setKeys(name)
			c.after(at(listed).Sub(epoch), func() { c.setKeys(name, key) })
		}
		c.expect(40, want)
	}
	f(11, 11, "11.1 b starts after ")
	f(10.5, 12, "12.0 b starts after ")
	f(13.5, 12.5, "13.6 b starts after ")
	f(14, 14, "14.0 b starts after ")
}

func TestOwnerThatListsAnItemLateDoesNotReplaceItsState(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10}, ownerPeriod{"c", 11})
	c.stopTime = 3 * time.Second
	c.setKeys("b")
	c.expect(12, "10.0 a stops")
	c.setKeys("b", key)

	c.runUntil(40)
	if len(c.events) != 1 || !strings.HasSuffix(c.events[0], "c starts after a") {
		t.Errorf("got %q", c.events)
	}
}

func TestMessagesAboutUnknownItemsAreBounded(t *testing.T) {
	table := NewTable(buildConfig("a", nil), LogPolicy())
	for i := range owner.Key(maxEarly + 10) {
		table.Receive(handover.Message{Kind: handover.Given, Key: i, Slot: epoch})
	}
	if len(table.early) != maxEarly {
		t.Errorf("%d messages are kept", len(table.early))
	}
}

func TestLabelsDoNotIdentifyAnItem(t *testing.T) {
	c := startCluster(t, ownerPeriod{"b", 10})
	c.setKeys("a", key+1)
	c.expect(40, "10.0 a stops", "10.1 b starts after a")
}

func TestRemovedItemRunsForTheGracePeriod(t *testing.T) {
	c := startCluster(t)
	c.setKeys("a")
	c.runUntil(4)
	c.setKeys("a", key)
	c.expect(10)
	c.setKeys("a")
	if a := c.nodes["a"]; a.Owns(id) || !a.Contains(id) {
		t.Error("the item is not in its grace period")
	}
	c.expect(20, "15.0 a stops")
	if c.nodes["a"].Contains(id) {
		t.Error("the item was not deleted")
	}
}

func TestItemThatStopsByItselfWaitsForResume(t *testing.T) {
	c := startCluster(t)
	c.nodes["a"].Stopped(id, "end")
	c.nodes["a"].isNewView = true
	c.expect(10)
	c.nodes["a"].Resume()
	c.expect(20, "10.0 a starts after end")
}

func TestStoredStateCountsUnlessACopyIsNewer(t *testing.T) {
	f := func(copied float64, want string) {
		t.Helper()
		c := newCluster(t, buildView(ownerPeriod{"a", 0}))
		c.setKeys("a")
		a := c.nodes["a"]
		a.Load = func(uint64) (string, time.Time, bool) { return "disk", epoch.Add(-time.Minute), true }
		a.Receive(handover.Message{Kind: handover.Copied, Key: key, Slot: at(copied), State: []byte("copy")})
		c.setKeys("a", key)
		c.expect(1, want)
	}
	f(-90, "0.0 a starts after disk")
	f(-30, "0.0 a starts after copy")
}

// The item is lent to a, and an older loan makes either other node the successor.
func TestCheckpointReachesSuccessorByLoanAfterRestart(t *testing.T) {
	for _, successor := range []string{"b", "c"} {
		view := owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}, owner.Member{Name: "c"}).
			WithLoans([]owner.Loan{{At: key, Holder: "a", Since: at(1)}, {At: key, Holder: successor}})
		c := newCluster(t, view)
		c.expect(1, "0.0 a starts after ")
		for range 2 {
			c.nodes["a"].Checkpoint(id, "checkpoint")
			c.runUntil(c.now.Sub(epoch).Seconds() + 1)
		}
		if len(c.sent) != 2 { // once to each peer
			t.Errorf("sent %+v", c.sent)
		}
		c.startNode(successor)
		c.setView(view)
		c.runUntil(10)
		c.nodes["a"].isDead = true
		c.setView(view.With(owner.Member{Name: "a", Until: at(9)}, owner.Member{Name: "b"}, owner.Member{Name: "c"}))
		c.expect(20, "10.0 "+successor+" starts after checkpoint")
	}
}

// Periods last from 10 ms to 8 s, nodes notice them late, and messages overtake each other.
func TestEachRunContinuesThePreviousOne(t *testing.T) {
	for seed := range uint64(200) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		periods, end := []ownerPeriod{{"a", 0}}, 1.0
		for range 8 {
			end += float64(1+rnd.IntN([]int{10, 150, 800}[rnd.IntN(3)])) / 100
			periods = append(periods, ownerPeriod{string(rune('a' + rnd.IntN(3))), end})
		}
		c := newCluster(t, buildView(periods...))
		c.stopTime = time.Duration(rnd.IntN(1500)) * time.Millisecond
		c.delay = func() time.Duration { return time.Duration(rnd.IntN(400)) * time.Millisecond }
		for second := 1.0; second < end; second += 0.5 {
			c.runUntil(second)
			c.nodes[string(rune('a'+rnd.IntN(3)))].busyUntil = at(second + rnd.Float64()/2)
		}
		c.runUntil(end + 20)
		state, running := "", ""
		for _, event := range c.events {
			name := strings.Fields(event)[1]
			_, from, isStart := strings.Cut(event, " after ")
			if isStart && (from != state || running != "") {
				t.Fatalf("seed %d: %v: %q", seed, periods, c.events)
			}
			if running = ""; isStart {
				state, running = state+name, name
			}
		}
		if running != periods[len(periods)-1].node {
			t.Fatalf("seed %d: %q runs in the end: %v: %q", seed, running, periods, c.events)
		}
	}
}

func TestTableKeepsNoStateForItemsOfOtherNodes(t *testing.T) {
	table := NewTable(Config[int]{Self: "a", Send: func(string, handover.Message) {}}, LogPolicy())
	view, now := owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}), time.Unix(1000, 0)
	var entries []Entry
	owned := 0
	for id := range uint64(100) {
		entries = append(entries, Entry{ID: id, Locator: owner.Locator{Key: owner.StringKey(fmt.Sprint(id))}})
		if m, _ := view.OwnerOf(entries[id].Locator, now); m.Name == "a" {
			owned++
		}
		table.Set(now, entries)
		table.Turn(now, view, id == 0)
	}
	if starts := len(table.TakeActions()); starts != owned || len(table.rows) != owned {
		t.Errorf("%d starts and %d rows, want %d", starts, len(table.rows), owned)
	}
	table.Turn(now, owner.Alone("a"), true)
	if len(table.TakeActions()) != len(entries)-owned {
		t.Error("the items of a node that is gone have not all started")
	}
}

func TestRolloutScansTheEntriesOnlyWhenAnItemMayArrive(t *testing.T) {
	const nodes, leaving = 500, 50
	members := make([]owner.Member, nodes)
	for i := range members {
		members[i].Name = fmt.Sprint("node-", i)
		if i < leaving {
			members[i].Until = at(float64(1 + i))
		}
	}
	view := owner.NewView(members...)

	entries := make([]Entry, 20*nodes)
	for i := range entries {
		entries[i] = Entry{ID: uint64(i), Locator: owner.Locator{Key: owner.StringKey(fmt.Sprint(i))}}
	}
	self := members[nodes-1].Name
	table := NewTable(Config[int]{Self: self}, LogPolicy())
	table.Set(at(0), entries)

	scans := 0
	for second := range leaving + 1 {
		now := at(float64(second))
		table.listings.all[0].since = 0 // a scan sets it
		table.Turn(now, view, second == 0)
		if table.listings.all[0].since != 0 {
			scans++
		}

		for _, e := range entries {
			if m, _ := view.OwnerOf(e.Locator, now); table.Owns(e.ID) != (m.Name == self) {
				t.Fatalf("second %d: item %d belongs to %s, but Owns is %t", second, e.ID, m.Name, table.Owns(e.ID))
			}
		}
	}

	if scans < 2 || scans > leaving/5 {
		t.Errorf("%d scans for %d changes", scans, leaving)
	}
}
