package tail

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func TestNamesOfRotations(t *testing.T) {
	f := func(want bool, names ...string) {
		t.Helper()
		for _, name := range names {
			if got := isRotationOf("/a/app.log", "/a/"+name); got != want {
				t.Errorf("%s: got %t", name, got)
			}
		}
	}
	f(true, "app.log.1", "app.log.12.gz", "app.1.log", "app.log-20261231", "app.log.20261231-120000.gz", "app.log.old",
		"app-2026-12-31T10-00-00.123.log.gz", "app.log.1798675200")
	f(false, "app.log.3307", "app-10.20.30.41.log", "app.log.bak", "app.log-2")
}

// A rotator imitates logrotate.
type rotator struct {
	oldDir       string
	copies       bool
	compressFrom int  // the lowest index that is compressed; 0: none
	touches      bool // an archive has the time of its compression
}

func (o rotator) rotate(r *fixture) {
	name := func(index int) string { return fmt.Sprint(o.oldDir, "app.log.", index) }
	exists := func(name string) bool { _, err := statPath(r.path(name)); return err == nil }
	for i := 8; i > 0; i-- {
		for _, ext := range []string{"", ".gz"} {
			if exists(name(i) + ext) {
				r.rename(name(i)+ext, name(i+1)+ext)
			}
		}
	}

	if o.copies {
		r.copyTruncate("app.log", name(1))
	} else {
		r.rename("app.log", name(1))
	}

	if o.compressFrom > 0 && exists(name(o.compressFrom)) {
		r.compress(name(o.compressFrom))
		if o.touches {
			r.touch(name(o.compressFrom) + ".gz")
		}
	}
}

// Only app.log is selected. The file from before the first start is never read.
func TestEachUnseenRotationIsReadOnceAndInOrder(t *testing.T) {
	f := func(o rotator, rotations, unread int, isStopped bool) {
		t.Run(fmt.Sprintf("%+v, %d rotations, %d unread, stopped %t", o, rotations, unread, isStopped), func(t *testing.T) {
			r := newFixture(t, Settings{})
			r.must(os.Mkdir(r.path("old"), 0o700))
			r.write(o.oldDir+"app.log.1", lines(9000, 9010))
			r.startFirstAfter(time.Hour)

			r.write("app.log", lines(0, 50))
			r.advance(tick)
			r.clock = r.clock.Add(time.Minute)
			n := 50 + unread
			if unread > 0 {
				r.write("app.log", lines(50, n))
			}
			for range rotations {
				r.clock = r.clock.Add(time.Minute)
				o.rotate(r)
				r.write("app.log", lines(n, n+50))
				n += 50
			}

			if isStopped {
				r.restart()
			}
			for range 3 {
				r.advance(time.Hour)
				r.advance(time.Hour)
				r.expectLines(upTo(n)...)
				r.restart()
			}
		})
	}

	for _, o := range []rotator{
		{}, {copies: true}, {compressFrom: 1}, {compressFrom: 2}, {compressFrom: 2, touches: true},
		{copies: true, compressFrom: 1, touches: true}, {oldDir: "old/"}, {oldDir: "old/", compressFrom: 1},
	} {
		for _, rotations := range []int{1, 2, 4} {
			for _, unread := range []int{0, 10} {
				f(o, rotations, unread, false)
				f(o, rotations, unread, true)
			}
		}
	}
}

func TestUnseenRotationsOfANewLogAreRead(t *testing.T) {
	r := newFixture(t, Settings{FromEnd: true}, "other.log")
	r.advance(tick)
	r.write("app.log", lines(0, 5))
	rotator{}.rotate(r)
	r.write("app.log", lines(5, 10))
	r.clock = r.clock.Add(time.Hour)

	r.restart()
	r.advance(tick)
	r.selectFiles("app.log")
	r.advance(tick)
	r.expectLines(upTo(10)...)
}

func TestLogThatIsSelectedLaterLeavesItsRotationsUnread(t *testing.T) {
	r := newFixture(t, Settings{}, "other.log")
	r.write("app.log.1", lines(5, 10))
	r.write("app.log", lines(0, 5))
	for range 3 {
		r.advance(time.Hour)
	}

	r.selectFiles("app.log")
	r.advance(tick)
	r.expectLines(upTo(5)...)
}

func TestNeighbourOfALogThatWasNotRotatedIsNotRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 5))
	r.advance(tick)
	r.write("app.log.2", lines(5, 10))

	r.restart()
	r.expectFiles(map[string]int{"app.log": 5})
}

func TestRotationsOfAnotherDirectoryAreNotRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.must(os.Mkdir(r.path("other"), 0o700))
	r.write("app.log", lines(0, 5))
	r.advance(tick)
	rotator{}.rotate(r)
	r.write("other/app.log.1", lines(100, 105))
	r.write("app.log", lines(5, 10))

	r.restart()
	r.expectFiles(map[string]int{"app.log": 10})
}

func TestUnseenRotationWithTheSameHeaderIsRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", "time,value\n")
	r.advance(tick)
	for _, row := range []string{"1,2", "3,4"} {
		rotator{}.rotate(r)
		r.write("app.log", "time,value\n"+row+"\n")
	}

	r.restart()
	r.advance(tick)
	r.expectLines("time,value", "time,value", "1,2", "time,value", "3,4")
}

func TestCopyThatPrecedesItsTruncationIsReadOnce(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 5))
	r.write("app.log.1", lines(0, 5))
	r.advance(tick)
	r.truncate("app.log")
	r.expectFiles(map[string]int{"app.log": 5})
}
