package tail

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/logs/notice"
)

// pack does what gzip does: the packed file has the time of the other, which is deleted.
func (r *rig) pack(name string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(name))
	r.do(err)
	about, err := os.Stat(r.path(name))
	r.do(err)
	f, err := os.Create(r.path(name + ".gz"))
	r.do(err)
	w := gzip.NewWriter(f)
	_, err = w.Write(b)
	r.do(err)
	r.do(w.Close())
	r.do(f.Close())
	r.stamp(name + ".gz")
	r.do(os.Chtimes(r.path(name+".gz"), about.ModTime(), about.ModTime()))
	r.remove(name)
}

const tick = 250 * time.Millisecond

func TestLinesComeOnceAsTheyAreWritten(t *testing.T) {
	r := newRig(t, Settings{})
	r.pass(tick)
	r.write("app.log", "line 0\nline 1\r\nli")
	r.pass(tick)
	r.expect(upTo(2)...)
	r.write("app.log", "ne 2\n"+lines(3, 5))
	r.pass(tick)
	r.pass(tick)
	r.expect(upTo(5)...)
	r.restart()
	r.pass(tick)
	r.write("app.log", lines(5, 6))
	r.pass(tick)
	r.expect(upTo(6)...)
}

// What Alloy skips or cuts: facts about files that were replaced while nobody looked.
func TestReplacedWhileAway(t *testing.T) {
	for name, text := range map[string]string{
		"shorter":                 "line 3\n",
		"longer":                  lines(3, 60),
		"of the same size":        "line 3\nline 4\nline 5\n",
		"with the same beginning": "line 0\n" + lines(4, 50),
	} {
		for _, way := range []string{"truncated", "replaced"} {
			t.Run(name+" "+way, func(t *testing.T) {
				r := newRig(t, Settings{})
				r.write("app.log", lines(0, 3))
				r.pass(tick)
				if way == "replaced" {
					r.write("new", text)
					r.rename("new", "app.log")
				} else {
					r.truncate("app.log")
					r.write("app.log", text)
				}
				r.restart()
				r.pass(tick)
				r.expect(append(upTo(3), strings.Split(strings.TrimSuffix(text, "\n"), "\n")...)...)
			})
		}
	}
}

// The same within 250 ms, while the file is followed.
func TestReplacedBetweenTwoLooks(t *testing.T) {
	for name, text := range map[string]string{
		"less":           "line 3\n",
		"more":           lines(3, 60),
		"as much":        "line 3\nline 4\nline 5\n",
		"same beginning": "line 0\n" + lines(4, 50),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, Settings{})
			r.write("app.log", lines(0, 3))
			r.pass(tick)
			r.truncate("app.log")
			r.write("app.log", text)
			r.pass(tick)
			r.expect(append(upTo(3), strings.Split(strings.TrimSuffix(text, "\n"), "\n")...)...)
		})
	}
}

// Every rotation, with lines that nobody has read yet, with patterns that match the old
// files and with some that do not, while running and over a restart.
func TestRotationLosesAndDoublesNothing(t *testing.T) {
	rotations := map[string]func(r *rig){
		"renamed":                 func(r *rig) { r.rename("app.log", "app.log.1") },
		"renamed and packed":      func(r *rig) { r.rename("app.log", "app.log.1"); r.pack("app.log.1") },
		"copied and truncated":    func(r *rig) { r.copyTruncate("app.log", "app.log.1") },
		"copied, truncated, date": func(r *rig) { r.copyTruncate("app.log", "app-20261231.log") },
		"copied, truncated, packed": func(r *rig) {
			r.copyTruncate("app.log", "app.log.1")
			r.pack("app.log.1")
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
					r := newRig(t, Settings{}, names...)
					r.write("app.log", lines(0, 100))
					r.pass(tick)
					if restarts == "running" {
						r.write("app.log", lines(100, 200))
						if strings.Contains(way, "packed") {
							r.pass(tick) // or else it is packed later than it is looked for
						}
					} else {
						r.write("app.log", lines(100, 200))
					}
					rotate(r)
					if restarts == "killed before" {
						r.restart()
					}
					r.write("app.log", lines(200, 300))
					r.pass(tick)
					if restarts == "killed after" {
						r.restart()
					}
					for range 3 {
						r.pass(time.Minute)
					}
					r.expect(upTo(300)...)
					r.restart()
					r.pass(time.Minute)
					r.pass(time.Minute)
					r.expect(upTo(300)...)
				})
			}
		}
	}
}

// As /var/log/containers has links to files that the kubelet rotates.
func TestRotationBehindALink(t *testing.T) {
	for _, pack := range []bool{false, true} {
		r := newRig(t, Settings{}, "link.log")
		r.write("0.log", lines(0, 10))
		r.do(os.Symlink("0.log", r.path("link.log")))
		r.pass(tick)
		r.write("0.log", lines(10, 20))
		r.rename("0.log", "0.log.20261231-120000")
		if pack {
			r.pack("0.log.20261231-120000")
		}
		r.write("0.log", lines(20, 30))
		r.restart()
		r.pass(tick)
		r.expect(upTo(30)...)
	}
}

// The program writes on in the old file for two seconds after each rotation.
func TestLateProgram(t *testing.T) {
	r := newRig(t, Settings{})
	r.write("app.log", lines(0, 10))
	r.pass(tick)
	n := 10
	for i := range 20 {
		old := fmt.Sprintf("app.log.%d", i)
		r.rename("app.log", old)
		for range 8 {
			r.write(old, lines(n, n+3))
			n += 3
			r.pass(tick)
		}
		r.write("app.log", lines(n, n+1))
		n++
		r.pass(tick)
	}
	r.expect(upTo(n)...)
}

// Files that do not exist are said once, and cost no more than idle ones.
func TestMissingFilesAreSaidOnce(t *testing.T) {
	var names []string
	for i := range 50 {
		names = append(names, fmt.Sprintf("pods/%d/0.log", i))
	}
	r := newRig(t, Settings{}, names...)
	var said bytes.Buffer
	r.cfg.Log = slog.New(slog.NewTextHandler(&said, nil))
	looks := 0
	for range 240 { // a minute
		r.clock = r.clock.Add(tick)
		for _, p := range r.Tailer.targets.list {
			if !r.clock.Before(p.next) {
				looks++
			}
		}
		r.poll(r.clock)
	}
	if n := strings.Count(said.String(), "\n"); n != 50 {
		t.Errorf("%d messages; want 50:\n%.500s", n, said.String())
	}
	if looks > 50*240 {
		t.Errorf("%d looks in a minute", looks)
	}
}

// No notification reports that the destination of a dangling link has appeared.
func TestDestinationOfADanglingLinkIsReadAtOnce(t *testing.T) {
	r := newRig(t, Settings{}, "link.log")
	notices, _ := notice.Open() // without them every target is polled
	defer notices.Close()
	r.notices = notices
	r.do(os.Symlink("0.log", r.path("link.log")))
	r.pass(2 * time.Second)
	r.write("0.log", lines(0, 10))
	r.poll(r.clock.Add(2 * time.Second)) // pass would check all targets
	r.read1()
	r.expect(upTo(10)...)
}
