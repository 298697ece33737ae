package tail

import (
	"io/fs"
	"syscall"
	"testing"
	"time"
)

// A staleReader fails like a descriptor on NFS whose file another host has deleted.
type staleReader struct{}

func (staleReader) ReadAt([]byte, int64) (int, error) {
	return 0, &fs.PathError{Op: "read", Err: syscall.ESTALE}
}

// newReadFixture returns a fixture that has read the first 200 lines of app.log.
func newReadFixture(t *testing.T) *fixture {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 200))
	r.advance(time.Second)
	return r
}

// makeStale makes all open files unreadable, and leaves their paths as they are.
func (r *fixture) makeStale() {
	for _, files := range r.files.byInode {
		for _, f := range files {
			f.src = staleReader{}
		}
	}
}

func TestStaleFilesLoseAndRepeatNoLine(t *testing.T) {
	changes := map[string]func(r *fixture){
		"the same file": func(r *fixture) {
			r.write("app.log", lines(200, 300))
		},
		"a new file with the same inode": func(r *fixture) {
			r.truncate("app.log")
			r.write("app.log", lines(200, 300))
		},
		"a new file with another inode": func(r *fixture) {
			r.remove("app.log")
			r.write("app.log", lines(200, 300))
		},
		"replaced as by rsync": func(r *fixture) {
			r.replace("app.log", lines(200, 300))
		},
		"renamed and compressed": func(r *fixture) {
			r.write("app.log", lines(200, 250))
			r.rename("app.log", "app.log.1")
			r.compress("app.log.1")
			r.write("app.log", lines(250, 300))
		},
	}

	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			r := newReadFixture(t)

			r.makeStale()
			change(r)
			for range 5 {
				r.advance(time.Second)
			}
			r.expectLines(upTo(300)...)

			r.restart()
			r.write("app.log", lines(300, 310))
			r.advance(time.Second)
			r.expectLines(upTo(310)...)
		})
	}
}

// The file becomes stale while the receiver rejects a batch of its lines.
func TestStaleFileDuringAnOutageLosesAndRepeatsNoLine(t *testing.T) {
	r := newReadFixture(t)
	r.sink.dead = true
	r.write("app.log", lines(200, 250))
	r.advance(time.Second)

	r.makeStale()
	r.replace("app.log", lines(250, 300))
	r.advance(time.Second)

	r.sink.dead = false
	for range 5 {
		r.advance(time.Second)
	}
	r.expectLines(upTo(300)...)
}

// A pattern such as *.log no longer selects the log when its descriptor fails.
func TestStaleFileWithoutATargetContinuesInItsCopy(t *testing.T) {
	r := newReadFixture(t)

	r.write("app.log", lines(200, 300))
	r.makeStale()
	r.compress("app.log")
	r.selectFiles()
	for range 5 {
		r.advance(time.Second)
	}

	r.expectLines(upTo(300)...)
}

func TestUnreadLinesOfAStaleFileAreReported(t *testing.T) {
	f := func(unread string, want int) {
		t.Helper()
		r := newReadFixture(t)

		r.write("app.log", unread)
		r.makeStale()
		r.remove("app.log")
		r.advance(time.Second)

		if got := r.policy.faults.List(); len(got) != want {
			t.Errorf("with %d unread bytes, got %v; want %d conditions", len(unread), got, want)
		}
		if len(r.files.byInode) != 0 {
			t.Error("the stale file is still open")
		}
	}

	f("", 0)
	f(lines(200, 210), 1)
}

// NFS caches the attributes of a path, so a read can fail before a poll sees the deletion.
func TestStaleFileIsReportedBeforeItsPathDisappears(t *testing.T) {
	r := newReadFixture(t)

	r.write("app.log", lines(200, 210))
	r.makeStale()
	r.advance(time.Second)

	if got := r.policy.faults.List(); len(got) != 1 {
		t.Errorf("got %v; want one condition", got)
	}
}
