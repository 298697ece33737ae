package tail

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/condition/conditiontest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// expectFiles waits until every file is identified, and compares the number of lines by file name.
func (r *fixture) expectFiles(want map[string]int) {
	r.t.Helper()
	for range 4 {
		r.advance(20 * time.Second)
	}
	got := map[string]int{}
	for _, name := range r.sink.files {
		got[name]++
	}
	if diff := cmp.Diff(want, got); diff != "" {
		r.t.Errorf("lines by file (-want +got):\n%s", diff)
	}
}

// Each change follows 200 delivered lines of app.log, while the Tailer runs and while it is stopped.
func TestContentDecidesWhereAFileIsRead(t *testing.T) {
	testenv.RequireLinux(t, "the present names of open files")
	type counts = map[string]int
	f := func(name string, change func(*fixture), want counts, others ...string) {
		t.Helper()
		for _, stopped := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", stopped ", stopped), func(t *testing.T) {
				r := newFixture(t, Settings{})
				r.exclude = "*.9"
				r.selectFiles(append(others, "app.log")...)
				r.write("app.log", lines(0, 200))
				r.advance(tick)
				change(r)
				if stopped {
					r.restart()
				}
				r.advance(tick)
				r.expectFiles(want)
				r.restart()
				r.expectFiles(want)
			})
		}
	}
	f("longer copy", func(r *fixture) { r.replace("app.log", lines(200, 210)) }, counts{"app.log": 210})
	for _, backup := range []string{"app.log~", "app.log.bak"} {
		f("editor with "+backup, func(r *fixture) { r.rename("app.log", backup); r.write("app.log", lines(0, 201)) }, counts{"app.log": 201})
	}
	f("editor in place", func(r *fixture) { r.truncate("app.log"); r.advance(tick); r.write("app.log", lines(0, 201)) }, counts{"app.log": 201})
	f("slow restore", func(r *fixture) {
		r.remove("app.log")
		r.write("app.log", lines(0, 150))
		r.advance(tick)
		r.write("app.log", lines(150, 210))
	}, counts{"app.log": 210})
	f("emptied and written again", func(r *fixture) {
		r.truncate("app.log")
		r.advance(tick)
		r.advance(time.Second)
		r.write("app.log", lines(0, 200))
	}, counts{"app.log": 400})
	f("rotated and written again", func(r *fixture) { r.rename("app.log", "app.log.1"); r.write("app.log", lines(0, 200)) }, counts{"app.log": 400})
	f("selected copy", func(r *fixture) { r.write("app.log.1", lines(0, 200)) }, counts{"app.log": 200, "app.log.1": 200}, "app.log.1")
	f("similar name", func(r *fixture) { r.write("app-10.20.30.41.log", lines(0, 3)) }, counts{"app.log": 200, "app-10.20.30.41.log": 3}, "app-10.20.30.41.log")
	f("later link", func(r *fixture) { r.must(os.Symlink("app.log", r.path("link"))) }, counts{"app.log": 200, "link": 200}, "link")
	f("new name", func(r *fixture) { r.rename("app.log", "other.log"); r.write("other.log", lines(200, 203)) }, counts{"app.log": 200, "other.log": 3}, "other.log")
	f("late writer", func(r *fixture) {
		r.write("app.log", lines(200, 202))
		r.rename("app.log", "app.log.1")
		r.advance(tick)
		r.write("app.log.1", lines(202, 205))
	}, counts{"app.log": 202, "app.log.1": 3}, "app.log.1")
	f("neighbour with the same start", func(r *fixture) {
		r.write("app.log.3307", lines(0, 190)+lines(500, 600))
		r.truncate("app.log")
	}, counts{"app.log": 200})
	for _, selected := range [][]string{nil, {"app.1.log"}} {
		f(fmt.Sprint("index before the extension ", selected), func(r *fixture) {
			r.write("app.log", lines(200, 210))
			r.copyTruncate("app.log", "app.1.log")
		}, counts{"app.log": 210}, selected...)
	}
	f("excluded copy", func(r *fixture) { r.write("app.log", lines(200, 210)); r.copyTruncate("app.log", "app.log.9") }, counts{"app.log": 200})
	f("excluded new name", func(r *fixture) {
		r.write("app.log", lines(200, 202))
		r.rename("app.log", "app.log.9")
		r.advance(tick)
		r.write("app.log.9", lines(202, 205))
	}, counts{"app.log": 202})
}

func TestOlderNeighbourWithTheSameHeaderIsNotRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log.1", "time,value\n")
	r.startFirstAfter(time.Minute)
	r.write("app.log", "time,value\n")
	r.advance(tick)
	r.write("app.log.1", "1,2\n")
	r.truncate("app.log")
	r.expectFiles(map[string]int{"app.log": 1})
}

// writeAt writes without changing the time of the file, as mmap may.
func (r *fixture) writeAt(name string, off int, text string) {
	r.t.Helper()
	f, err := os.OpenFile(r.path(name), os.O_WRONLY, 0)
	r.must(err)
	defer f.Close()
	info, err := f.Stat()
	r.must(err)
	_, err = f.WriteAt([]byte(text), int64(off))
	r.must(err)
	r.must(os.Chtimes(r.path(name), info.ModTime(), info.ModTime()))
}

func TestZerosAreReadWhenTheyAreFilled(t *testing.T) {
	for _, first := range []int{0, 3, 300} {
		for _, delay := range []time.Duration{time.Second, time.Minute} {
			r := newFixture(t, Settings{})
			r.write("app.log", lines(0, first)+strings.Repeat("\x00", len(lines(first, first+2)))+lines(first+2, first+3))
			r.advance(tick)
			r.advance(delay)
			r.writeAt("app.log", len(lines(0, first)), lines(first, first+2))
			r.write("app.log", lines(first+3, first+4))
			r.advance(tick)
			r.restart()
			r.advance(time.Minute)
			if all := upTo(first + 4); delay < holeTimeout {
				r.expectLines(all...)
			} else {
				r.expectLines(append(all[:first], all[first+2:]...)...)
			}
		}
	}
}

func TestPreallocatedFileIsFollowed(t *testing.T) {
	for _, fromEnd := range []bool{false, true} {
		r := newFixture(t, Settings{FromEnd: fromEnd})
		r.write("app.log", "line 0\n"+strings.Repeat("\x00", 3<<20))
		r.startFirstAfter(time.Second)
		for n := 1; n < 6; n++ {
			r.advance(time.Hour)
			r.writeAt("app.log", len(lines(0, n)), lines(n, n+1))
			r.advance(tick)
			if n%2 == 0 {
				r.restart()
			}
		}
		if want := upTo(6); fromEnd {
			r.expectLines(want[1:]...)
		} else {
			r.expectLines(want...)
		}
		if behind := r.Status()[0].Behind; behind != 0 {
			t.Errorf("the log is %d bytes behind", behind)
		}
	}
}

func TestRestOfADatedFileIsReadAfterItsCompression(t *testing.T) {
	r := newFixture(t, Settings{}, "app-20260301.log")
	r.write("app-20260301.log", lines(0, 100))
	r.advance(tick)
	r.write("app-20260301.log", lines(100, 110))
	r.compress("app-20260301.log")
	r.restart()
	r.expectFiles(map[string]int{"app-20260301.log": 110})
}

func TestRestOfAFileIsReadWhereverItWasMoved(t *testing.T) {
	for to, want := range map[string]int{"2026-12-26.txt": 115, "old/app.log.1": 115, "excluded.9": 105} {
		r := newFixture(t, Settings{})
		r.exclude = "*.9"
		r.selectFiles("app.log")
		r.must(os.Mkdir(r.path("old"), 0o700))
		r.write("app.log", lines(0, 100))
		r.advance(tick)
		r.write("app.log", lines(100, 110))
		r.rename("app.log", to)
		r.write("app.log", lines(110, 115))
		r.restart()
		r.expectFiles(map[string]int{"app.log": want})
	}
}

func TestRestOfALinksFormerDestinationIsRead(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log.20261225", lines(0, 100))
	r.must(os.Symlink("app.log.20261225", r.path("app.log")))
	r.advance(tick)
	r.write("app.log.20261225", lines(100, 110))
	r.write("app.log.20261226", lines(110, 115))
	r.remove("app.log")
	r.must(os.Symlink("app.log.20261226", r.path("app.log")))
	r.restart()
	r.advance(tick)
	r.expectLines(upTo(115)...)
}

func TestUnsupportedArchiveIsReported(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 100))
	r.advance(tick)
	r.advance(tick)
	r.write("app.log", lines(100, 110))
	r.write("app.log.1.xz", "\xfd7zXZ\x00")
	r.truncate("app.log")
	r.write("app.log", lines(110, 115))
	r.restart()
	var logged bytes.Buffer
	r.logTo(&logged)
	r.advance(tick)
	conditiontest.Check(t, r.cfg.Flow.Ledger().Conditions(), "input-invalid "+r.path("app.log.1.xz"))
	if !strings.Contains(logged.String(), "compression is not supported") {
		t.Errorf("the log is %q", logged.String())
	}
}

// logrotate with delaycompress creates app.log.1.gz, and renames it at once.
func TestArchiveThatWasOpenedEmptyIsNotReadAgain(t *testing.T) {
	r := newFixture(t, Settings{Format: "gz"}, "app.log.1", "app.log.1.gz")
	r.write("app.log.1", lines(0, 100))
	r.advance(tick)
	r.write("app.log.1.gz", "")
	r.advance(tick)
	r.compress("app.log.1")
	r.rename("app.log.1.gz", "app.log.2.gz")
	r.advance(tick)
	r.advance(time.Second)
	r.selectFiles("app.log.2.gz")
	r.expectFiles(map[string]int{"app.log.1": 100})
}

func TestRestOfACopyInASubdirectoryIsRead(t *testing.T) {
	for _, compressed := range []bool{false, true} {
		r := newFixture(t, Settings{})
		r.must(os.Mkdir(r.path("old"), 0o700))
		r.write("app.log", lines(0, 100))
		r.advance(tick)
		r.write("app.log", lines(100, 110))
		r.write("old/app.log.2", lines(0, 90)+lines(500, 600))
		r.copyTruncate("app.log", "old/app.log.1")
		if compressed {
			r.compress("old/app.log.1")
		}
		r.write("app.log", lines(110, 115))
		r.restart()
		r.expectFiles(map[string]int{"app.log": 115})
	}
}

func TestSelectedCopyInAnotherDirectoryContinuesItsLog(t *testing.T) {
	for _, to := range []string{"logs/old/app.log.1", "archive/app.log.1"} {
		for _, when := range []string{"running", "stopped", "selected later", "seen before the truncation"} {
			t.Run(to+", "+when, func(t *testing.T) {
				r := newFixture(t, Settings{}, "logs/app.log")
				r.must(os.MkdirAll(r.path("logs/old"), 0o700))
				r.must(os.Mkdir(r.path("archive"), 0o700))
				r.write("logs/app.log", lines(0, 100))
				r.advance(tick)
				r.write("logs/app.log", lines(100, 110))
				if when == "seen before the truncation" {
					r.write(to, lines(0, 110))
					r.selectFiles("logs/app.log", to)
					r.advance(tick)
				}
				r.copyTruncate("logs/app.log", to)
				r.write("logs/app.log", lines(110, 115))
				if when == "selected later" {
					r.advance(tick)
					r.advance(10 * time.Second)
				}
				r.selectFiles("logs/app.log", to)
				if when == "stopped" {
					r.restart()
				}
				r.advance(tick)
				r.expectFiles(map[string]int{"app.log": 115})
				r.restart()
				r.expectFiles(map[string]int{"app.log": 115})
			})
		}
	}
}

func TestEqualFileOfAnotherDirectoryIsReadFromItsStart(t *testing.T) {
	for name, c := range map[string]struct {
		lines    int
		truncate bool
	}{"short content": {3, true}, "original is unchanged": {200, false}} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, Settings{}, "a/app.log", "b/app.log.1")
			r.must(os.Mkdir(r.path("a"), 0o700))
			r.must(os.Mkdir(r.path("b"), 0o700))
			r.write("a/app.log", lines(0, c.lines))
			r.advance(tick)
			r.write("b/app.log.1", lines(0, c.lines))
			if c.truncate {
				r.truncate("a/app.log")
			}
			r.expectFiles(map[string]int{"app.log": c.lines, "app.log.1": c.lines})
		})
	}
}

func TestNumberedLogsWithEqualLinesAreEachRead(t *testing.T) {
	for first, second := range map[string]string{"job.1.log": "job.2.log", "job.log.1": "job.log.2"} {
		r := newFixture(t, Settings{}, first, second)
		r.write(first, lines(0, 200))
		r.advance(tick)
		r.write(second, lines(0, 220))
		r.remove(first)
		r.restart()
		r.expectFiles(map[string]int{first: 200, second: 220})
	}
}

func TestRotatedFileBesideItsOwnLogIsNoCopyFromElsewhere(t *testing.T) {
	r := newFixture(t, Settings{}, "a/app.log", "b/app.log", "b/app.log.1")
	r.must(os.Mkdir(r.path("a"), 0o700))
	r.must(os.Mkdir(r.path("b"), 0o700))
	r.write("a/app.log", lines(0, 200))
	r.write("b/app.log", lines(500, 501))
	r.advance(tick)
	r.truncate("a/app.log")
	r.write("b/app.log.1", lines(0, 220))
	r.expectFiles(map[string]int{"app.log": 201, "app.log.1": 220})
}

func TestArchiveIsRecognizedAfterItsFirstByte(t *testing.T) {
	var archive bytes.Buffer
	w := gzip.NewWriter(&archive)
	fmt.Fprint(w, lines(0, 400))
	w.Close()
	r := newFixture(t, Settings{Format: "gz"}, "app.log.1.gz")
	r.write("app.log.1.gz", archive.String()[:1])
	r.advance(tick)
	r.write("app.log.1.gz", archive.String()[1:])
	r.expectFiles(map[string]int{"app.log.1.gz": 400})
	r.expectLines(upTo(400)...)
}
