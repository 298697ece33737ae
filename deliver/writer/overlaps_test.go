package writer

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestOnlyConflictsOfAnOverlapAreDoubledScrapes(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(1_800_000_000+int64(second), 0) }
	self := owner.Member{Name: "a", From: at(0)}
	alive := owner.Member{Name: "b", From: at(0)}
	ended := owner.Member{Name: "b", From: at(0), Until: at(1000)}

	var l overlapLog
	set := func(now int, peers ...owner.Member) { l.setView(owner.NewView(append(peers, self)...), "a", at(now)) }
	reset := func(peers ...owner.Member) {
		l = overlapLog{}
		set(1, peers...)
	}
	f := func(sample int, want bool) {
		t.Helper()
		if got := l.contains(at(sample)); got != want {
			t.Errorf("a sample of second %d: doubled is %t", sample, got)
		}
	}

	// A long split, and a backlog from before, during and after it.
	reset(alive)
	set(1003, ended)
	f(1005, true)
	f(1200, false)
	set(2000, alive)
	f(900, false)
	f(1500, true)
	f(2020, false)

	// A crash and a restart.
	reset(alive)
	set(1003, ended)
	set(1010, ended, owner.Member{Name: "b", From: at(1015)})
	f(1000, true)
	f(1011, false)

	// This node withdraws after a pause, and has not delivered its last scrapes.
	reset(alive)
	l.setView(owner.NewView(alive, owner.Member{Name: "a", From: at(0), Until: at(1000)}), "a", at(1006))
	f(998, false)
	f(999, true)
	f(1006, false)

	// A planned departure.
	reset(alive)
	set(995, ended)
	set(1001, ended)
	f(1002, false)

	// Two nodes have started apart.
	reset()
	set(100, alive)
	f(50, true)
}
