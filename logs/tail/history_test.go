package tail

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/long"
)

// A simulation writes numbered lines to app.log, and rotates it.
type simulation struct {
	*fixture
	r       *rand.Rand
	fd      *os.File // the file being written, which may have been renamed
	written int
	inLine  bool   // the last line has no newline yet
	copies  bool   // rotation copies and truncates
	oldDir  string // of rotated files, with its slash
	trace   []string

	unseen bool // the log may be rotated before the Tailer has seen its content
	days   int  // of the nightly job
}

func (p *simulation) tracef(format string, args ...any) {
	p.trace = append(p.trace, fmt.Sprintf(format, args...))
}

// reopen opens app.log, as programs do after a signal.
func (p *simulation) reopen() {
	p.finishLine()
	p.fd.Close()
	p.openLog()
}

func (p *simulation) openLog() {
	isNew := !p.exists("app.log")
	var err error
	p.fd, err = os.OpenFile(p.path("app.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if p.must(err); isNew {
		p.touch("app.log")
	}
}

func (p *simulation) writeText(text string) {
	_, err := p.fd.WriteString(text)
	p.must(err)
	p.clock = p.clock.Add(time.Millisecond)
	// Set the time through the descriptor, because the name may have changed.
	p.must(os.Chtimes(fmt.Sprintf("/proc/self/fd/%d", p.fd.Fd()), p.clock, p.clock))
}

func (p *simulation) finishLine() {
	if p.inLine {
		p.inLine = false
		p.writeText(" end\n")
	}
}

// writeRandomLines writes a random number of lines. The last may be incomplete.
func (p *simulation) writeRandomLines() {
	p.finishLine()
	var b strings.Builder
	for range p.r.IntN(40) {
		fmt.Fprintf(&b, "line %d%s end\n", p.written, strings.Repeat(" and more", p.r.IntN(30)))
		p.written++
	}
	if p.r.IntN(3) == 0 {
		fmt.Fprintf(&b, "line %d", p.written)
		p.written++
		p.inLine = true
	}
	p.writeText(b.String())
	p.tracef("written up to %d", p.written)
}

func (p *simulation) exists(name string) bool {
	_, err := os.Stat(p.path(name))
	return err == nil
}

// rotate imitates logrotate.
func (p *simulation) rotate() {
	if !p.unseen {
		p.writeRandomLines()
		p.finishLine()
		p.writeLine()
		p.observe()
	}
	for i := 8; i > 0; i-- {
		for _, ending := range []string{"", ".gz"} {
			if from := fmt.Sprintf("%sapp.log.%d%s", p.oldDir, i, ending); p.exists(from) {
				p.rename(from, fmt.Sprintf("%sapp.log.%d%s", p.oldDir, i+1, ending))
			}
		}
	}
	if p.exists(p.oldDir+"app.log.2") && p.r.IntN(2) == 0 {
		p.compress(p.oldDir + "app.log.2")
		p.tracef("compressed app.log.2")
	}
	if p.copies {
		p.finishLine()
		p.copyTruncate("app.log", p.oldDir+"app.log.1")
		p.tracef("copied and truncated")
		return
	}
	p.rename("app.log", p.oldDir+"app.log.1")
	p.tracef("renamed")
	for range p.r.IntN(3) { // the program continues to write to the old file
		if p.r.IntN(2) == 0 {
			p.advance(tick)
		}
		p.writeRandomLines()
	}
	p.reopen()
	p.tracef("reopened")
}

func (p *simulation) writeLine() {
	p.writeText(fmt.Sprintf("line %d end\n", p.written))
	p.written++
}

// observe polls and attempts a batch, restarting the process until it survives that.
func (p *simulation) observe() {
	for alive := false; !alive; alive = !p.sink.dead {
		if p.sink.dead {
			p.restart()
		}
		for range 2 {
			p.clock = p.clock.Add(tick)
			p.Tailer.targets.lost = true
			p.poll(p.clock)
			_, _ = p.forwardBatch(p.t.Context(), noRetry)
		}
	}
	p.tracef("observed")
}

const (
	nightlyText = "backup started\nbackup ok\n"
	maxDays     = 9
)

func nightlyName(day int) string { return fmt.Sprintf("backup-2026030%d.log", day) }

// changeNeighbours changes the files around the log, or replaces it by a copy.
func (p *simulation) changeNeighbours() {
	switch n := p.r.IntN(4); {
	case n == 0:
		p.write("app.log.3307", "line of a neighbour\n")
	case n == 1 && p.days < maxDays: // the job deletes a file that has been read
		if p.days > 0 && slices.Contains(p.sink.files, nightlyName(p.days)) && p.r.IntN(2) == 0 {
			p.remove(nightlyName(p.days))
		}
		p.days++
		p.write(nightlyName(p.days), nightlyText)
		p.tracef("nightly file %d", p.days)
	case n == 2:
		p.finishLine()
		p.writeLine()
		p.observe()
		p.replace("app.log", "")
		p.reopen()
		p.observe()
		p.tracef("replaced by a copy")
	case n == 3:
		b, err := os.ReadFile(p.path("app.log"))
		p.must(err)
		p.write("app.log.4000", string(b)+"line of an excluded copy\n")
	}
}

// Under random faults of the files, the process and the receiver, each selected file delivers each
// line once, the lines of a log are in order, and no other file is read.
func TestEachLineIsDeliveredOnceAndInOrder(t *testing.T) {
	seeds := uint64(long.Pick(450, 2000))
	if testing.Short() {
		seeds = 30
	}
	t.Run("unseen file in old/", func(t *testing.T) { playHistory(t, 623) })
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playHistory(t, seed) })
	}
}

func playHistory(t *testing.T, seed uint64) {
	p := &simulation{r: rand.New(rand.NewPCG(seed, 2))}
	names, hasRotated, hasLink := []string{"app.log"}, p.r.IntN(2) == 0, p.r.IntN(3) == 0
	if seed%3 == 2 {
		p.oldDir = "old/"
	}
	for i := 1; i <= maxDays; i++ {
		if names = append(names, nightlyName(i)); hasRotated {
			names = append(names, fmt.Sprintf("%sapp.log.%d", p.oldDir, i), fmt.Sprintf("%sapp.log.%d.gz", p.oldDir, i))
		}
	}
	p.copies, p.unseen = p.r.IntN(2) == 0, hasRotated && !hasLink
	p.fixture = newFixture(t, Settings{Format: "gz"})
	p.must(os.Mkdir(p.path("old"), 0o700))
	if p.exclude = "*.4000"; hasLink {
		p.must(os.Symlink("app.log", p.path("link.log")))
		names = append(names, "link.log")
	}
	p.selectFiles(names...)
	p.sink.seen = map[lineID]bool{}
	p.openLog()
	p.advance(tick)
	for range 50 {
		p.runRandomAction()
	}
	p.finishLine()
	for range 4 {
		p.advance(time.Minute)
	}
	p.fd.Close()
	p.restart()
	p.advance(time.Minute)
	p.advance(time.Minute)
	if err := p.checkLines(hasLink); err != nil {
		t.Fatalf("seed %d, rotated %t in %q, link %t: %v\n%s", seed, hasRotated, p.oldDir, hasLink, err, strings.Join(p.trace, "\n"))
	}
}

func (p *simulation) checkLines(hasLink bool) error {
	byFile, rotated := map[string][]string{}, []string(nil)
	for i, name := range p.sink.files {
		if byFile[name] = append(byFile[name], p.sink.lines[i]); strings.HasPrefix(name, "app.log") {
			rotated = append(rotated, p.sink.lines[i])
		}
	}
	for day := 1; day <= p.days; day++ {
		if got := strings.Join(byFile[nightlyName(day)], "\n") + "\n"; got != nightlyText {
			return fmt.Errorf("%s has delivered %q", nightlyName(day), got)
		}
	}
	compare := func(a, b string) int {
		var i, j int
		fmt.Sscanf(a, "line %d", &i)
		fmt.Sscanf(b, "line %d", &j)
		return i - j
	}
	if !slices.IsSortedFunc(byFile["app.log"], compare) {
		return errors.New("the lines of app.log are out of order")
	}
	if err := checkNumbering(byFile["link.log"], p.written); hasLink && err != nil {
		return fmt.Errorf("link.log: %w", err)
	}
	slices.SortStableFunc(rotated, compare)
	return checkNumbering(rotated, p.written)
}

func (p *simulation) runRandomAction() {
	if p.sink.dead {
		p.restart()
		p.tracef("started again")
	}
	switch n := p.r.IntN(25); {
	case n >= 21:
		p.changeNeighbours()
	case n < 8:
		p.writeRandomLines()
	case n < 10:
		p.rotate()
	case n < 12:
		p.clock = p.clock.Add(tick)
		p.poll(p.clock) // the receiver blocks, so only the poller runs
		p.tracef("polled")
	case n < 13:
		p.restart()
		p.tracef("killed")
	case n < 14:
		p.killAt(p.r.IntN(4), p.r.IntN(100))
		p.tracef("to be killed")
	case n < 15:
		p.sink.rejections = 1 + p.r.IntN(3)
		p.tracef("rejecting")
	default:
		p.advance(tick)
		p.tracef("passed up to %d", len(p.sink.lines))
	}
}

// checkNumbering returns an error unless the lines are complete and numbered from 0 to n-1.
func checkNumbering(lines []string, n int) error {
	for i, line := range lines {
		var got int
		if _, err := fmt.Sscanf(line, "line %d", &got); err != nil || got != i || !strings.HasSuffix(line, " end") {
			return fmt.Errorf("line %d of %d is %.60q", i, len(lines), line)
		}
	}
	if len(lines) != n {
		return fmt.Errorf("%d lines arrived; %d were written", len(lines), n)
	}
	return nil
}
