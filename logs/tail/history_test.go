package tail

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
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

func (s *simulation) tracef(format string, args ...any) {
	s.trace = append(s.trace, fmt.Sprintf(format, args...))
}

// reopen opens app.log, as programs do after a signal.
func (s *simulation) reopen() {
	s.finishLine()
	s.fd.Close()
	s.openLog()
}

func (s *simulation) openLog() {
	isNew := !s.exists("app.log")
	var err error
	s.fd, err = os.OpenFile(s.path("app.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	s.must(err)
	if isNew {
		s.touch("app.log")
	}
}

func (s *simulation) writeText(text string) {
	_, err := s.fd.WriteString(text)
	s.must(err)
	s.clock = s.clock.Add(time.Millisecond)
	// Set the time through the descriptor, because the name may have changed.
	at := syscall.NsecToTimeval(s.clock.UnixNano())
	s.must(syscall.Futimes(int(s.fd.Fd()), []syscall.Timeval{at, at}))
}

func (s *simulation) finishLine() {
	if s.inLine {
		s.inLine = false
		s.writeText(" end\n")
	}
}

// writeRandomLines writes a random number of lines. The last may be incomplete.
func (s *simulation) writeRandomLines() {
	s.finishLine()
	var b strings.Builder
	for range s.r.IntN(40) {
		fmt.Fprintf(&b, "line %d%s end\n", s.written, strings.Repeat(" and more", s.r.IntN(30)))
		s.written++
	}
	if s.r.IntN(3) == 0 {
		fmt.Fprintf(&b, "line %d", s.written)
		s.written++
		s.inLine = true
	}
	s.writeText(b.String())
	s.tracef("written up to %d", s.written)
}

func (s *simulation) exists(name string) bool {
	_, err := os.Stat(s.path(name))
	return err == nil
}

// rotate imitates logrotate.
func (s *simulation) rotate() {
	if !s.unseen {
		s.writeRandomLines()
		s.finishLine()
		s.writeLine()
		s.observe()
	}
	for i := 8; i > 0; i-- {
		for _, ending := range []string{"", ".gz"} {
			if from := fmt.Sprintf("%sapp.log.%d%s", s.oldDir, i, ending); s.exists(from) {
				s.rename(from, fmt.Sprintf("%sapp.log.%d%s", s.oldDir, i+1, ending))
			}
		}
	}
	if s.exists(s.oldDir+"app.log.2") && s.r.IntN(2) == 0 {
		s.compress(s.oldDir + "app.log.2")
		s.tracef("compressed app.log.2")
	}
	if s.copies {
		s.finishLine()
		s.copyTruncate("app.log", s.oldDir+"app.log.1")
		s.tracef("copied and truncated")
		return
	}
	s.rename("app.log", s.oldDir+"app.log.1")
	s.tracef("renamed")
	for range s.r.IntN(3) { // the program continues to write to the old file
		if s.r.IntN(2) == 0 {
			s.advance(tick)
		}
		s.writeRandomLines()
	}
	s.reopen()
	s.tracef("reopened")
}

func (s *simulation) writeLine() {
	s.writeText(fmt.Sprintf("line %d end\n", s.written))
	s.written++
}

// observe polls and attempts a batch, restarting the process until it survives that.
func (s *simulation) observe() {
	for alive := false; !alive; alive = !s.sink.dead {
		if s.sink.dead {
			s.restart()
		}
		for range 2 {
			s.clock = s.clock.Add(tick)
			s.Tailer.targets.lost = true
			s.poll(s.clock)
			_, _ = s.forwardBatch(s.t.Context(), noRetry)
		}
	}
	s.tracef("observed")
}

const (
	nightlyText = "backup started\nbackup ok\n"
	maxDays     = 9
)

func nightlyName(day int) string { return fmt.Sprintf("backup-2026030%d.log", day) }

// changeNeighbours changes the files around the log, or replaces it by a copy.
func (s *simulation) changeNeighbours() {
	switch n := s.r.IntN(4); {
	case n == 0:
		s.write("app.log.3307", "line of a neighbour\n")
	case n == 1 && s.days < maxDays: // the job deletes a file that has been read
		if s.days > 0 && slices.Contains(s.sink.files, nightlyName(s.days)) && s.r.IntN(2) == 0 {
			s.remove(nightlyName(s.days))
		}
		s.days++
		s.write(nightlyName(s.days), nightlyText)
		s.tracef("nightly file %d", s.days)
	case n == 2:
		s.finishLine()
		s.writeLine()
		s.observe()
		s.replace("app.log", "")
		s.reopen()
		s.observe()
		s.tracef("replaced by a copy")
	case n == 3:
		b, err := os.ReadFile(s.path("app.log"))
		s.must(err)
		s.write("app.log.4000", string(b)+"line of an excluded copy\n")
	}
}

// Under random faults of the files, the process and the receiver, each selected file delivers each
// line once, the lines of a log are in order, and no other file is read.
func TestEachLineIsDeliveredOnceAndInOrder(t *testing.T) {
	testenv.RequireLinux(t, "the present names of open files")
	seeds := uint64(testenv.Pick(450, 2000))
	if testenv.IsShort(t) {
		seeds = 30
	}
	t.Run("unseen file in old/", func(t *testing.T) { playHistory(t, 623) })
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playHistory(t, seed) })
	}
}

func playHistory(t *testing.T, seed uint64) {
	p := &simulation{r: rand.New(rand.NewPCG(seed, 2))}
	names := []string{"app.log"}
	hasRotated := p.r.IntN(2) == 0
	hasLink := p.r.IntN(3) == 0
	if seed%3 == 2 {
		p.oldDir = "old/"
	}
	for i := 1; i <= maxDays; i++ {
		names = append(names, nightlyName(i))
		if hasRotated {
			names = append(names, fmt.Sprintf("%sapp.log.%d", p.oldDir, i), fmt.Sprintf("%sapp.log.%d.gz", p.oldDir, i))
		}
	}
	p.copies, p.unseen = p.r.IntN(2) == 0, hasRotated && !hasLink
	p.fixture = newFixture(t, Settings{Format: "gz"})
	p.must(os.Mkdir(p.path("old"), 0o700))
	p.exclude = "*.4000"
	if hasLink {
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

func (s *simulation) checkLines(hasLink bool) error {
	byFile, rotated := map[string][]string{}, []string(nil)
	for i, name := range s.sink.files {
		byFile[name] = append(byFile[name], s.sink.lines[i])
		if strings.HasPrefix(name, "app.log") {
			rotated = append(rotated, s.sink.lines[i])
		}
	}
	for day := 1; day <= s.days; day++ {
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
	if err := checkNumbering(byFile["link.log"], s.written); hasLink && err != nil {
		return fmt.Errorf("link.log: %w", err)
	}
	slices.SortStableFunc(rotated, compare)
	return checkNumbering(rotated, s.written)
}

func (s *simulation) runRandomAction() {
	if s.sink.dead {
		s.restart()
		s.tracef("started again")
	}
	switch n := s.r.IntN(25); {
	case n >= 21:
		s.changeNeighbours()
	case n < 8:
		s.writeRandomLines()
	case n < 10:
		s.rotate()
	case n < 12:
		s.clock = s.clock.Add(tick)
		s.poll(s.clock) // the receiver blocks, so only the poller runs
		s.tracef("polled")
	case n < 13:
		s.restart()
		s.tracef("killed")
	case n < 14:
		s.killAt(s.r.IntN(4), s.r.IntN(100))
		s.tracef("to be killed")
	case n < 15:
		s.sink.rejections = 1 + s.r.IntN(3)
		s.tracef("rejecting")
	default:
		s.advance(tick)
		s.tracef("passed up to %d", len(s.sink.lines))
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
