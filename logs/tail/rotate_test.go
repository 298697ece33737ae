package tail

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/logs/filematch"
)

// compress imitates gzip: the archive gets the time of the original, which is deleted.
func (r *fixture) compress(name string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(name))
	r.must(err)
	info, err := os.Stat(r.path(name))
	r.must(err)
	f, err := os.Create(r.path(name + ".gz"))
	r.must(err)
	w := gzip.NewWriter(f)
	_, err = w.Write(b)
	r.must(err)
	r.must(w.Close())
	r.must(f.Close())
	r.touch(name + ".gz")
	r.must(os.Chtimes(r.path(name+".gz"), info.ModTime(), info.ModTime()))
	r.remove(name)
}

const tick = 250 * time.Millisecond

func TestLinesAreDeliveredOnceAsTheyAreWritten(t *testing.T) {
	r := newFixture(t, Settings{})
	r.advance(tick)
	r.write("app.log", "line 0\nline 1\r\nli")
	r.advance(tick)
	r.expectLines(upTo(2)...)
	r.write("app.log", "ne 2\n"+lines(3, 5))
	r.advance(tick)
	r.advance(tick)
	r.expectLines(upTo(5)...)
	r.restart()
	r.advance(tick)
	r.write("app.log", lines(5, 6))
	r.advance(tick)
	r.expectLines(upTo(6)...)
}

// A file that is replaced while the Tailer is stopped is read from its start. Alloy skips or cuts
// lines in these cases.
func TestReplacedWhileStopped(t *testing.T) {
	for name, text := range map[string]string{
		"shorter":                 "line 3\n",
		"longer":                  lines(3, 60),
		"of the same size":        "line 3\nline 4\nline 5\n",
		"with the same beginning": "line 0\n" + lines(4, 50),
	} {
		for _, way := range []string{"truncated", "replaced"} {
			t.Run(name+" "+way, func(t *testing.T) {
				r := newFixture(t, Settings{})
				r.write("app.log", lines(0, 3))
				r.advance(tick)
				if way == "replaced" {
					r.write("new", text)
					r.rename("new", "app.log")
				} else {
					r.truncate("app.log")
					r.write("app.log", text)
				}
				r.restart()
				r.advance(tick)
				r.expectLines(append(upTo(3), strings.Split(strings.TrimSuffix(text, "\n"), "\n")...)...)
			})
		}
	}
}

// The same within 250 ms, while the file is followed.
func TestReplacedBetweenTwoPolls(t *testing.T) {
	for name, text := range map[string]string{
		"less":           "line 3\n",
		"more":           lines(3, 60),
		"as much":        "line 3\nline 4\nline 5\n",
		"same beginning": "line 0\n" + lines(4, 50),
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, Settings{})
			r.write("app.log", lines(0, 3))
			r.advance(tick)
			r.truncate("app.log")
			r.write("app.log", text)
			r.advance(tick)
			r.expectLines(append(upTo(3), strings.Split(strings.TrimSuffix(text, "\n"), "\n")...)...)
		})
	}
}

// Each kind of rotation is tested with unread lines, with and without targets for the rotated
// files, while running and across a restart.
func TestRotationCausesNoLossOrDuplicates(t *testing.T) {
	rotations := map[string]func(r *fixture){
		"renamed":                 func(r *fixture) { r.rename("app.log", "app.log.1") },
		"renamed and compressed":  func(r *fixture) { r.rename("app.log", "app.log.1"); r.compress("app.log.1") },
		"copied and truncated":    func(r *fixture) { r.copyTruncate("app.log", "app.log.1") },
		"copied, truncated, date": func(r *fixture) { r.copyTruncate("app.log", "app-20261231.log") },
		"copied, truncated, compressed": func(r *fixture) {
			r.copyTruncate("app.log", "app.log.1")
			r.compress("app.log.1")
		},
	}
	targets := map[string][]string{
		"alone":    {"app.log"},
		"with all": {"app.log", "app.log.1", "app.log.2", "app.log.1.gz", "app.log.2.gz", "app-20261231.log"},
	}
	for way, rotate := range rotations {
		for which, names := range targets {
			for _, restarts := range []string{"running", "killed before", "killed after"} {
				t.Run(fmt.Sprintf("%s, %s, %s", way, which, restarts), func(t *testing.T) {
					r := newFixture(t, Settings{}, names...)
					r.write("app.log", lines(0, 100))
					r.advance(tick)
					if restarts == "running" {
						r.write("app.log", lines(100, 200))
						if strings.Contains(way, "compressed") {
							r.advance(tick) // otherwise it is compressed after the search for it
						}
					} else {
						r.write("app.log", lines(100, 200))
					}
					rotate(r)
					if restarts == "killed before" {
						r.restart()
					}
					r.write("app.log", lines(200, 300))
					r.advance(tick)
					if restarts == "killed after" {
						r.restart()
					}
					for range 3 {
						r.advance(time.Minute)
					}
					r.expectLines(upTo(300)...)
					r.restart()
					r.advance(time.Minute)
					r.advance(time.Minute)
					r.expectLines(upTo(300)...)
				})
			}
		}
	}
}

// /var/log/containers has such links to files that the kubelet rotates.
func TestRotationBehindALink(t *testing.T) {
	for _, compress := range []bool{false, true} {
		r := newFixture(t, Settings{}, "link.log")
		r.write("0.log", lines(0, 10))
		r.must(os.Symlink("0.log", r.path("link.log")))
		r.advance(tick)
		r.write("0.log", lines(10, 20))
		r.rename("0.log", "0.log.20261231-120000")
		if compress {
			r.compress("0.log.20261231-120000")
		}
		r.write("0.log", lines(20, 30))
		r.restart()
		r.advance(tick)
		r.expectLines(upTo(30)...)
	}
}

// The program continues to write to the old file for two seconds after each rotation.
func TestLateWritesToRotatedFileAreRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 10))
	r.advance(tick)
	n := 10
	for i := range 20 {
		old := fmt.Sprintf("app.log.%d", i)
		r.rename("app.log", old)
		for range 8 {
			r.write(old, lines(n, n+3))
			n += 3
			r.advance(tick)
		}
		r.write("app.log", lines(n, n+1))
		n++
		r.advance(tick)
	}
	r.expectLines(upTo(n)...)
}

// Missing files are logged once, and cost no more than idle ones.
func TestMissingFilesAreLoggedOnce(t *testing.T) {
	var names []string
	for i := range 50 {
		names = append(names, fmt.Sprintf("pods/%d/0.log", i))
	}
	r := newFixture(t, Settings{}, names...)
	var logged bytes.Buffer
	r.logTo(&logged)
	for range 240 { // a minute
		r.clock = r.clock.Add(tick)
		r.poll(r.clock)
	}
	if n := strings.Count(logged.String(), "\n"); n != 50 {
		t.Errorf("%d messages; want 50:\n%.500s", n, logged.String())
	}
}

// No notification reports that the destination of a dangling link has appeared.
func TestDestinationOfADanglingLinkIsReadAtOnce(t *testing.T) {
	r := newFixture(t, Settings{}, "link.log")
	watcher, _ := filematch.NewWatcher() // without them every target is polled
	defer watcher.Close()
	r.setWatcher(watcher)
	r.must(os.Symlink("0.log", r.path("link.log")))
	r.advance(2 * time.Second)
	r.write("0.log", lines(0, 10))
	r.poll(r.clock.Add(2 * time.Second)) // advance would check all targets
	r.readAll()
	r.expectLines(upTo(10)...)
}
