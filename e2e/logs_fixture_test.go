package e2e

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A logFixture is a fixture with a receiver of lines, and a divvy that reads files.
type logFixture struct {
	*fixture
	*divvy
	loki *loki.Loki
	logs string // directory of the log files
}

// newLogFixture returns a fixture whose receiver has these limits. Its divvy does not run yet.
func newLogFixture(t *testing.T, cfg loki.Config) *logFixture {
	t.Helper()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	l := &logFixture{fixture: fx, divvy: fx.newDivvy(), loki: loki.New(cfg), logs: t.TempDir()}
	server := fx.serve(fx.host+":23100", l.loki)
	t.Cleanup(func() { server.Close() })
	return l
}

// configureTailing configures divvy to send the files that match pattern through stages. more has
// extra blocks of loki.write.
func (l *logFixture) configureTailing(pattern, stages, more string) {
	l.fixture.t.Helper()
	l.configure(fmt.Sprintf(`
local.file_match "all" {
  path_targets = [{__path__ = %q, job = "test"}]
}

loki.source.file "all" {
  targets    = local.file_match.all.targets
  forward_to = [loki.process.all.receiver]
}

loki.process "all" {
%s  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url                = "http://%s:23100/loki/api/v1/push"
    max_backoff_period = "1s"
  }
%s}
`, l.path(pattern), stages, l.host, more))
}

func (l *logFixture) path(name string) string { return filepath.Join(l.logs, name) }

// must fails the test on an error.
func (l *logFixture) must(err error) {
	l.fixture.t.Helper()
	if err != nil {
		l.fixture.t.Fatal(err)
	}
}

// appendToFile appends text to a file, and creates the file if necessary.
func (l *logFixture) appendToFile(name, text string) {
	l.fixture.t.Helper()
	f, err := os.OpenFile(l.path(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	l.must(err)
	_, err = io.WriteString(f, text)
	l.must(err)
	l.must(f.Close())
}

// hasLine reports whether a line has arrived.
func (l *logFixture) hasLine(text string) bool {
	return slices.ContainsFunc(l.loki.Lines(), func(line loki.Line) bool { return line.Text == text })
}

// A countingWriter writes lines "NAME N" or "NAME N MORE", with N counted from 0.
type countingWriter struct {
	l         *logFixture
	name      string
	more      func() string // returns MORE; may be nil
	written   int
	unordered bool // two components read the lines, so there is no overall order
}

// writeLines writes n lines to a file.
func (c *countingWriter) writeLines(file string, n int) {
	c.l.fixture.t.Helper()
	var b strings.Builder
	for range n {
		fmt.Fprintf(&b, "%s %d", c.name, c.written)
		if c.more != nil {
			b.WriteString(" " + c.more())
		}
		b.WriteString("\n")
		c.written++
	}
	c.l.appendToFile(file, b.String())
}

// lastLine returns the text of the line that was written last.
func (c *countingWriter) lastLine() string { return fmt.Sprintf("%s %d", c.name, c.written-1) }

// listLineNumbers returns the received line numbers by writer, in order of arrival.
func (l *logFixture) listLineNumbers() map[string][]int {
	l.fixture.t.Helper()
	out := map[string][]int{}
	for _, line := range l.loki.Lines() {
		name, rest, _ := strings.Cut(line.Text, " ")
		number, _, _ := strings.Cut(rest, " ")
		if n, err := strconv.Atoi(number); err == nil {
			out[name] = append(out[name], n)
		}
	}
	return out
}

// checkEachLineOnce waits until the lines of all programs have arrived, and checks that each did once
// and in order.
func (l *logFixture) checkEachLineOnce(programs ...*countingWriter) {
	l.fixture.t.Helper()
	l.waitUntil(60*time.Second, "all lines arrive", func() bool {
		got := l.listLineNumbers()
		return !slices.ContainsFunc(programs, func(c *countingWriter) bool { return len(got[c.name]) < c.written })
	})
	l.wait(time.Second) // for duplicates
	got := l.listLineNumbers()
	for _, c := range programs {
		if c.unordered {
			slices.Sort(got[c.name])
		}
		for i, n := range got[c.name] {
			if i != n {
				l.fixture.t.Errorf("%s: of %d lines %d came; number %d is at index %d", c.name, c.written, len(got[c.name]), n, i)
				break
			}
		}
	}
}
