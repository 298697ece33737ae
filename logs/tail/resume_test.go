package tail

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry"
)

// sumMetric returns the sum of a metric's values.
func sumMetric(t *testing.T, r *fixture, name string) (sum float64) {
	t.Helper()
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(r.metrics)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// After a migration from Alloy, no line is duplicated or skipped.
func TestAlloyPositionsAreImported(t *testing.T) {
	f := func(name, format string, s Settings, want ...string) {
		t.Helper()
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, s)
			r.cfg.Dir = t.TempDir()
			r.write("app.log", lines(0, 5))
			text := fmt.Sprintf(format, r.path("app.log"))
			own := filepath.Join(r.cfg.Dir, positions.AlloyName)
			if r.config.Legacy != "" {
				own = r.config.Legacy
			}
			r.must(os.WriteFile(own, []byte(text), 0o600))
			r.advance(tick)
			r.expectLines(want...)
		})
	}
	alloy := "positions:\n  ? path: %s\n    labels: '{job=\"test\"}'\n  : \"%%s\"\n  ? path: cursor-x\n    labels: \"\"\n  : \"9\"\n"
	at := func(off string) string { return strings.Replace(alloy, "%%s", off, 1) }
	all := upTo(5)
	f("in the middle", at("21"), Settings{}, all[3:]...)
	f("at the end", at("35"), Settings{})
	f("other labels", strings.Replace(at("21"), "test", "other", 1), Settings{}, all[3:]...)
	f("beyond the end", at("3500"), Settings{}, all...)
	f("in a line", at("20"), Settings{}, all...)
	f("no number", at("x"), Settings{}, all...)
	f("no number, from the end", at("x"), Settings{BadPosition: RestartFromEnd})
	f("no number, skip", at("x"), Settings{BadPosition: Skip})
	f("of Promtail", "positions:\n  %s: \"21\"\n", Settings{}, all[3:]...)
	legacy := filepath.Join(t.TempDir(), "positions.yaml")
	f("legacy", "positions:\n  %s: \"21\"\n", Settings{Legacy: legacy}, all[3:]...)
	if _, err := os.Stat(legacy); err != nil {
		t.Error("the legacy file is gone, and other components may need it")
	}
	other := filepath.Join(t.TempDir(), positions.AlloyName)
	f("of Alloy elsewhere", at("21"), Settings{Legacy: other}, all[3:]...)
	if _, err := os.Stat(other); err != nil {
		t.Error("Alloy's own file is gone")
	}
}

func TestTailFromEnd(t *testing.T) {
	r := newFixture(t, Settings{FromEnd: true}, "app.log", "new.log")
	r.write("app.log", "line x\nline y\nli")
	r.startFirstAfter(time.Minute)
	r.advance(tick)
	r.write("app.log", "ne 0\n")
	r.advance(tick)
	r.expectLines(upTo(1)...)
	r.write("new.log", "line 1\n")
	r.advance(tick)
	r.expectLines(upTo(2)...)
	r.rename("app.log", "app.log.1")
	r.write("app.log", "line 2\n")
	r.advance(tick)
	r.expectLines(upTo(3)...)
}

func TestTailFromEndReadsAFileThatAppearsDuringARestart(t *testing.T) {
	for _, hasBirthTimes := range []bool{true, false} {
		r := newFixture(t, Settings{FromEnd: true}, "app.log", "new.log")
		forgetBirths := func() {
			if !hasBirthTimes {
				clear(r.birthTimes)
			}
		}

		r.write("app.log", "old\n")
		r.startFirstAfter(time.Minute)
		r.write("app.log", "as old as the first poll\n")
		forgetBirths()
		r.advance(tick)

		r.write("new.log", lines(0, 3))
		forgetBirths()
		r.clock = r.clock.Add(time.Second)
		r.restart()
		r.advance(tick)
		r.expectLines(upTo(3)...)
	}
}

// With tail_from_end, the log whose position is lost must not skip the lines of the downtime.
func TestDamagedPositionRepeatsOneLogAndSkipsNothing(t *testing.T) {
	names := []string{"a.log", "b.log", "c.log"}
	r := newFixture(t, Settings{FromEnd: true}, names...)
	for _, name := range names {
		r.write(name, "old of "+name+"\n")
	}
	r.startFirstAfter(time.Minute)
	r.advance(tick)

	for _, name := range names {
		r.write(name, "new of "+name+"\n")
	}
	content, err := atomicfile.Read(r.disk, "data/positions")
	r.must(err)
	content[60] ^= 1
	r.must(atomicfile.Write(r.disk, "data/positions", content))

	r.restart()
	r.expectFiles(map[string]int{"a.log": 2, "b.log": 1, "c.log": 1})
}

// Labels are not part of a position.
func TestChangedLabelsKeepThePosition(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 2))
	r.advance(tick)
	for i := range 5 {
		r.targets = []telemetry.Target{labels.FromStrings(filematch.Path, r.path("app.log"), "annotation", fmt.Sprint(i))}
		r.SetTargets(r.targets)
		if i%2 == 1 {
			r.restart()
		}
		r.advance(tick)
	}
	r.write("app.log", lines(2, 3))
	r.advance(tick)
	r.expectLines(upTo(3)...)
	if got := r.Status()[0].Labels.Get("annotation"); got != "4" {
		t.Errorf("the annotation is %q; want 4", got)
	}
}

// Several targets of one path are several streams; the file is read once.
func TestPathWithTwoSetsOfLabels(t *testing.T) {
	r := newFixture(t, Settings{})
	r.targets = append(r.targets, labels.FromStrings(filematch.Path, r.path("app.log"), "job", "other"), r.targets[0])
	r.SetTargets(r.targets)
	r.write("app.log", "a\nb\n")
	r.advance(tick)
	r.expectLines("a", "b", "a", "b")
	if len(r.sink.times) != 2 {
		t.Errorf("%d streams; want 2", len(r.sink.times))
	}
}

// The file of a removed target is not read until the target is added again.
func TestRestoredTargetResumesAtItsPosition(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 2))
	r.advance(tick)
	r.selectFiles()
	r.advance(tick)
	r.write("app.log", lines(2, 3))
	r.advance(tick)
	r.expectLines(upTo(2)...)
	if len(r.files.byInode)+len(r.logs.byPath) != 0 {
		t.Errorf("%d files are open, %d logs are known", len(r.files.byInode), len(r.logs.byPath))
	}
	r.selectFiles("app.log")
	r.advance(tick)
	r.expectLines(upTo(3)...)
}

// After a restart, reading resumes at the first line that a stage held.
func TestHeldLinesAreReadAgain(t *testing.T) {
	r := newFixture(t, Settings{})
	var held []logs.Entry
	r.sink.hold = func(e logs.Entry) bool {
		if hold := strings.HasPrefix(string(e.Line), "line 3"); hold {
			held = append(held, e)
			return true
		}
		return false
	}
	r.write("app.log", lines(0, 6))
	r.advance(tick)
	r.restart()
	r.sink.lines, r.sink.hold = nil, nil
	r.advance(tick)
	r.expectLines("line 3", "line 4", "line 5")

	r.sink.hold = func(e logs.Entry) bool { held = append(held[:0], e); return true }
	r.write("app.log", "line 6\n")
	r.advance(tick)
	held[0].Origin.Release(held[0].At) // the stage has passed it on
	r.advance(tick)
	r.restart()
	r.sink.lines, r.sink.hold = nil, nil
	r.advance(tick)
	r.expectLines()
}

// A process that is killed before or during any write of its positions loses no line, and repeats
// none under a new origin ID.
func TestKillAtEachWriteCausesNoDuplicates(t *testing.T) {
	for changes := range 60 {
		for _, torn := range []int{0, 1, 17, 1000} {
			r := newFixture(t, Settings{})
			r.sink.seen = map[lineID]bool{}
			r.killAt(changes, torn)
			n := 0
			for !r.sink.dead && n < 1000 {
				last := n
				n += 1 + n%3
				r.write("app.log", lines(last, n))
				r.advance(tick)
				if n%4 == 0 {
					r.rename("app.log", fmt.Sprintf("app.log.%d", n))
				}
			}
			r.restart()
			r.advance(tick)
			r.advance(time.Minute)
			r.expectLines(upTo(n)...)
		}
	}
}

func TestProblemsAreReportedAndCleared(t *testing.T) {
	r := newFixture(t, Settings{}, "dir", "app.log", "*.log")
	r.must(os.Mkdir(r.path("dir"), 0o700))
	r.write("app.log", "a\n")
	r.advance(tick)
	for _, s := range r.Status() {
		if is := s.Problem != ""; is != (filepath.Base(s.Path) != "app.log") {
			t.Errorf("%s: %q", s.Path, s.Problem)
		}
	}
	r.must(os.Remove(r.path("dir")))
	r.write("dir", "b\n")
	r.advance(time.Minute)
	if s := r.Status()[2]; s.Problem != "" || !s.Running {
		t.Errorf("%+v", s)
	}
	r.expectLines("a", "b")
}

// While the sink rejects lines, the status shows the lag in bytes and in time.
func TestStatusReportsLag(t *testing.T) {
	r := newFixture(t, Settings{})
	r.write("app.log", lines(0, 10))
	r.sink.rejections = 1 << 30
	r.poll(r.clock)
	for range 3 {
		if _, err := r.forwardBatch(t.Context(), noRetry); err == nil {
			t.Fatal("the sink accepted lines")
		}
	}
	r.clock = r.clock.Add(time.Hour)
	if s := r.Status()[0]; s.Behind != 70 || s.BehindFor < time.Hour || r.Fault() == "" {
		t.Errorf("%+v, trouble %q", s, r.Fault())
	}
	r.sink.rejections = 0
	r.advance(tick)
	r.expectLines(upTo(10)...)
	if s := r.Status()[0]; s.Behind != 0 || s.BehindFor != 0 || s.Lines != 10 || s.Offset != 70 || r.Fault() != "" {
		t.Errorf("%+v, trouble %q", s, r.Fault())
	}
	if got := sumMetric(t, r, "loki_source_file_read_lines_total"); got != 10 {
		t.Errorf("%v lines are counted", got)
	}
}

func TestUnreadableLegacyPositionsDelayOnlyTheFirstStart(t *testing.T) {
	legacy := t.TempDir() // not even root can read a directory as a file
	r := newFixture(t, Settings{Legacy: legacy})
	r.cfg.Dir = t.TempDir()
	r.write("app.log", lines(0, 5))
	r.advance(tick)
	r.expectLines()
	if text := r.Fault(); !strings.Contains(text, legacy) {
		t.Errorf("the trouble is %q, want the name of the file", text)
	}

	r.must(os.Remove(legacy))
	r.must(os.WriteFile(legacy, fmt.Appendf(nil, "positions:\n  %s: \"21\"\n", r.path("app.log")), 0o600))
	r.advance(tick)
	r.expectLines(upTo(5)[3:]...)

	r.must(os.Remove(filepath.Join(r.cfg.Dir, positions.AlloyName)))
	r.must(os.WriteFile(legacy, []byte("{"), 0o600))
	r.policy.importPositions(r.cfg.Dir)
	if text := r.Fault(); text != "" {
		t.Errorf("with positions of its own, the trouble is %q", text)
	}
}
