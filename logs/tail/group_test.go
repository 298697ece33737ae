package tail

import (
	"fmt"
	"testing"
	"time"
)

// One component follows the log while another decompresses its rotated files. Each line is
// delivered once, whichever component lags, and across a restart of both.
func TestArchiveResumesAtPositionOfAnotherTailer(t *testing.T) {
	for _, unread := range []bool{false, true} {
		for _, killed := range []string{"", "before", "after"} {
			t.Run(fmt.Sprintf("unread %v, killed %s", unread, killed), func(t *testing.T) {
				live := newFixture(t, Settings{})
				archives := newFixture(t, Settings{Format: "gz"})
				archives.dir = live.dir
				archives.sink = live.sink
				archives.birthTimes = live.birthTimes
				archives.selectFiles("app.log.1.gz", "app.log.2.gz")
				live.positionGroup = &PositionGroup{}
				archives.positionGroup = live.positionGroup
				both := func(do func(*fixture)) {
					archives.clock = live.clock
					do(archives)
					do(live)
				}
				both((*fixture).restart)
				pass := func(d time.Duration) { both(func(r *fixture) { r.advance(d) }) }
				live.write("app.log", lines(0, 100))
				pass(2 * time.Second)
				if unread {
					live.write("app.log", lines(100, 200))
				}
				if killed == "before" {
					both((*fixture).restart)
				}
				live.rename("app.log", "app.log.1")
				if killed == "" {
					pass(tick) // otherwise it is compressed before the new lines are seen
				}
				live.compress("app.log.1")
				n := 100
				if unread {
					n = 200
				}
				live.write("app.log", lines(n, 300))
				if killed == "after" {
					both((*fixture).restart)
				}
				for range 5 {
					pass(2 * time.Second)
				}
				live.expectLines(upTo(300)...)
				both((*fixture).restart)
				live.rename("app.log.1.gz", "app.log.2.gz")
				for range 3 {
					pass(time.Minute)
				}
				live.expectLines(upTo(300)...)
			})
		}
	}
}

// A Tailer with another sink gets all lines of the archives, whether or not it also follows the
// log.
func TestTailersWithDifferentSinksReadIndependently(t *testing.T) {
	for _, names := range [][]string{{"app.log.1.gz"}, {"app.log", "app.log.1.gz"}} {
		live := newFixture(t, Settings{})
		other := newFixture(t, Settings{Format: "gz"}, names...)
		other.dir = live.dir
		other.selectFiles(names...)
		live.positionGroup = &PositionGroup{}
		other.positionGroup = live.positionGroup
		live.restart()
		other.restart()
		if len(names) > 1 {
			other.sink.lines = nil
		}
		live.write("app.log", lines(0, 10))
		live.advance(tick)
		other.advance(2 * time.Second)
		live.rename("app.log", "app.log.1")
		live.compress("app.log.1")
		live.advance(tick)
		for range 3 {
			other.advance(time.Minute)
		}
		live.expectLines(upTo(10)...)
		other.expectLines(upTo(10)...)
	}
}
