package tail

import (
	"testing"
	"time"
)

func TestUnfinishedFilesHaveUnreadLinesAfterAStart(t *testing.T) {
	r := newFixture(t, Settings{}, "app.log", "read.log")
	r.positionGroup = &PositionGroup{}
	r.write("app.log", lines(0, 5))
	r.write("read.log", lines(5, 10))
	r.advance(tick)
	r.write("app.log", lines(10, 15))
	r.write("unknown.log", lines(15, 20))

	f := func(name string, want bool) {
		t.Helper()
		info, err := statPath(r.path(name))
		r.must(err)
		if got := r.positionGroup.HasUnread(r.path(name), info.size); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}

	r.restart()
	f("app.log", true)
	f("read.log", false)
	f("unknown.log", false)

	r.clock = time.Now().Add(-resumeTime)
	r.restart()
	f("app.log", false)
}
