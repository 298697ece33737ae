package e2e

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// readCPUTime returns the processor time that the process has used.
func (d *divvy) readCPUTime() time.Duration {
	d.fx.t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", d.cmd.Process.Pid))
	if err != nil {
		d.fx.t.Fatal(err)
	}
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// Unterminated lines, partial lines that are never completed, and a label with a new value in every
// line are delivered, whole or split, with bounded memory.
func TestMemoryIsBoundedForExtremeLines(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{MaxLine: 4 << 20, Streams: 1 << 30, Rate: 1 << 30, Burst: 1 << 30})
	l.configureTailing("*.log", `
  stage.cri {
    max_partial_lines = 1000
  }
  stage.logfmt {
    mapping = {trace = ""}
  }
  stage.labels {
    values = {trace = ""}
  }
`, "")
	l.start()
	l.appendToFile("first.log", "begin\n")
	l.waitUntil(20*time.Second, "the first line arrives", func() bool { return l.hasLine("begin") })
	before := l.readPeakMemory()
	const mebibytes, traces, parts = 200, 20_000, 2000
	piece := strings.Repeat("endless ", 1<<17)
	for range mebibytes {
		l.appendToFile("endless.log", piece)
	}
	var b strings.Builder
	for n := range traces {
		fmt.Fprintf(&b, "trace=%d\n", n)
	}
	l.appendToFile("traces.log", b.String())
	b.Reset()
	for range parts {
		fmt.Fprintf(&b, "%s stdout P %s\n", time.Now().UTC().Format(time.RFC3339Nano), strings.Repeat("part ", 3000))
	}
	l.appendToFile("parts.log", b.String())
	l.waitUntil(60*time.Second, "most of it arrives", func() bool {
		got := l.loki.Lines()
		ids := 0
		endless := 0
		for _, line := range got {
			switch {
			case strings.HasPrefix(line.Text, "trace="):
				ids++
			case strings.HasPrefix(line.Text, "endless"):
				endless += len(line.Text)
			}
		}
		return ids == traces && endless >= (mebibytes-2)<<20
	})
	after := l.readPeakMemory()
	t.Logf("%d MiB before, %d MiB at most", before, after)
	if after > before+150 {
		t.Errorf("the process has taken %d MiB, %d before", after, before)
	}
}

// Ten thousand idle files use less than 1% of a core.
func TestIdleFilesUseLittleCPU(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{Streams: 1 << 30})
	l.configureTailing("*/*.log", "", "")
	const files = 10_000
	for n := range files {
		if n%100 == 0 {
			l.must(os.Mkdir(l.path(fmt.Sprint(n/100)), 0o755))
		}
		l.appendToFile(fmt.Sprintf("%d/%d.log", n/100, n), "x\n")
	}
	l.start()
	l.waitUntil(60*time.Second, "all are read", func() bool { return len(l.loki.Lines()) == files })
	least := time.Hour
	for range 6 { // the first rounds may include start-up work
		before, begin := l.readCPUTime(), time.Now()
		l.wait(10 * time.Second)
		used := l.readCPUTime() - before
		t.Logf("%s of CPU time in %s, %d MiB", used, time.Since(begin).Round(time.Second), l.readPeakMemory())
		least = min(least, used)
		if least < time.Since(begin)/100 {
			return
		}
	}
	t.Errorf("idle files take %s in ten seconds", least)
}

// divvy's disk fills up while the receiver is down, and divvy is then killed. The lines wait in
// their files.
func TestFullDiskLosesNoLine(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{Rate: 1 << 30, Burst: 1 << 30})
	l.mountStorage("size=1m")
	l.configureTailing("*.log", "", "")
	l.loki.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
	l.start()
	noise := rand.NewChaCha8([32]byte{1})
	c := &countingWriter{l: l, name: "app", more: func() string {
		b := make([]byte, 200)
		_, _ = noise.Read(b) // it never fails
		return hex.EncodeToString(b)
	}}
	l.waitUntil(60*time.Second, "the disk is full", func() bool {
		c.writeLines("app.log", 100)
		return strings.Contains(l.readLogTail(), "no space left")
	})
	for range 3 {
		c.writeLines("app.log", 1000)
		l.wait(time.Second)
		l.kill()
		l.start()
	}
	l.loki.SetFault(nil)
	c.writeLines("app.log", 1000)
	l.checkEachLineOnce(c)
}
