package tail

import (
	"fmt"
	"testing"
	"time"
)

// One component follows the log, another unpacks what it was rotated to: each line comes
// once, whichever of them is behind when it happens, and over a restart of both.
func TestPackedByOneFollowedByAnother(t *testing.T) {
	for _, unread := range []bool{false, true} {
		for _, killed := range []string{"", "before", "after"} {
			t.Run(fmt.Sprintf("unread %v, killed %s", unread, killed), func(t *testing.T) {
				live := newRig(t, Settings{})
				rest := newRig(t, Settings{Format: "gz"})
				rest.dir, rest.sink, rest.births = live.dir, live.sink, live.births
				rest.aim("app.log.1.gz", "app.log.2.gz")
				live.circle = &Circle{}
				rest.circle = live.circle
				both := func(do func(*rig)) {
					rest.clock = live.clock
					do(rest)
					do(live)
				}
				both((*rig).restart)
				pass := func(d time.Duration) { both(func(r *rig) { r.pass(d) }) }
				live.write("app.log", lines(0, 100))
				pass(2 * time.Second)
				if unread {
					live.write("app.log", lines(100, 200))
				}
				if killed == "before" {
					both((*rig).restart)
				}
				live.rename("app.log", "app.log.1")
				if killed == "" {
					pass(tick) // or else it is packed before anybody has seen the new lines
				}
				live.pack("app.log.1")
				n := 100
				if unread {
					n = 200
				}
				live.write("app.log", lines(n, 300))
				if killed == "after" {
					both((*rig).restart)
				}
				for range 5 {
					pass(2 * time.Second)
				}
				live.expect(upTo(300)...)
				both((*rig).restart)
				live.rename("app.log.1.gz", "app.log.2.gz")
				for range 3 {
					pass(time.Minute)
				}
				live.expect(upTo(300)...)
			})
		}
	}
}

// Who sends the packed files elsewhere gets all their lines, and so does who follows the log
// itself.
func TestOthersReadForThemselves(t *testing.T) {
	for _, names := range [][]string{{"app.log.1.gz"}, {"app.log", "app.log.1.gz"}} {
		live := newRig(t, Settings{})
		other := newRig(t, Settings{Format: "gz"}, names...)
		other.dir = live.dir
		other.aim(names...)
		live.circle = &Circle{}
		other.circle = live.circle
		live.restart()
		other.restart()
		if len(names) > 1 {
			other.sink.lines = nil
		}
		live.write("app.log", lines(0, 10))
		live.pass(tick)
		other.pass(2 * time.Second)
		live.rename("app.log", "app.log.1")
		live.pack("app.log.1")
		live.pass(tick)
		for range 3 {
			other.pass(time.Minute)
		}
		live.expect(upTo(10)...)
		other.expect(upTo(10)...)
	}
}
