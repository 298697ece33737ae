package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// The receiver rejects lines that are two seconds older than the newest of their stream; Loki's
// limit is an hour. It rejects no line after an outage in which divvy was killed and restarted.
func TestBacklogOfLinesArrivesInOrder(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{MaxBehind: 2 * time.Second})
	l.configureTailing("*.log", "", "")
	l.start()
	var programs []*countingWriter
	for i := range 8 {
		programs = append(programs, &countingWriter{l: l, name: fmt.Sprint("program", i)})
	}
	write := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); l.wait(50 * time.Millisecond) {
			for _, c := range programs {
				c.writeLines(c.name+".log", 3)
			}
		}
	}
	write(time.Second)
	l.loki.SetFault(func(*http.Request) int { return http.StatusServiceUnavailable })
	write(*outage / 3)
	l.kill()
	l.start()
	write(*outage / 3)
	l.stop()
	l.start()
	write(*outage / 3)
	l.loki.SetFault(nil)
	write(2 * time.Second)
	l.checkEachLineOnce(programs...)
	if n := l.loki.Rejected(loki.TooFarBehind); n != 0 {
		t.Errorf("%d lines were rejected for being late", n)
	}
}

// A rate-limited tenant, a hanging endpoint, an overlong line and an invalid label name do not
// affect other lines.
func TestLogDeliveryFaultsAreIsolated(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	hanging := l.serve(l.host+":23101", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case <-r.Context().Done():
		case <-t.Context().Done(): // while the body is unread, net/http does not notice that the sender is gone
		}
	}))
	t.Cleanup(func() { hanging.Close() })
	l.configureTailing("*.log", `
  stage.match {
    selector = "{filename=~\".*/limited.log\"}"
    stage.tenant {
      value = "limited"
    }
  }
`, "  endpoint {\n    url = \"http://"+l.host+":23101/loki/api/v1/push\"\n  }\n")
	config, err := os.ReadFile(l.divvy.path("config.alloy"))
	l.must(err)
	l.configure(strings.Replace(string(config), `job = "test"`, `job = "test", "k8s.pod" = "p"`, 1))
	l.loki.SetFault(func(r *http.Request) int {
		if r.Header.Get("X-Scope-OrgID") == "limited" {
			return http.StatusTooManyRequests
		}
		return 0
	})
	l.start()
	limited, free := &countingWriter{l: l, name: "limited"}, &countingWriter{l: l, name: "free"}
	for end := time.Now().Add(*outage); time.Now().Before(end); l.wait(100 * time.Millisecond) {
		limited.writeLines("limited.log", 10)
		free.writeLines("free.log", 10)
		if free.written == 500 {
			l.appendToFile("free.log", strings.Repeat("x", 300_000)+"\n")
		}
	}
	l.waitUntil(maxSchedulingDelay, "lines of the other tenant arrive meanwhile", func() bool { return l.hasLine(free.lastLine()) })
	if l.hasLine("limited 0") {
		t.Error("the tenant was not limited")
	}
	l.loki.SetFault(nil)
	l.checkEachLineOnce(limited, free)
	late := time.Duration(0)
	for _, line := range l.loki.Lines() {
		if strings.HasPrefix(line.Text, "free") {
			late = max(late, line.ReceivedAt.Sub(line.Time))
		}
		if !strings.Contains(line.Labels, `k8s_pod="p"`) {
			t.Fatalf("labels %s", line.Labels)
		}
	}
	t.Logf("lines of the other tenant were up to %s late", late)
	if late > 2*time.Second+maxSchedulingDelay {
		t.Errorf("lines of the other tenant were up to %s late", late)
	}
	if n := l.loki.Rejected(loki.TooLong); n != 1 {
		t.Errorf("%d lines were rejected for their length; want 1", n)
	}
}

// A stack trace and a partial line arrive complete, and the surrounding lines once, although divvy
// is restarted, reloaded and killed in the middle of them.
func TestUnfinishedLinesSurvive(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	stages := "  stage.cri {}\n  stage.multiline {\n    firstline     = \"^\\\\S\"\n    max_wait_time = \"1m\"\n  }\n"
	l.configureTailing("*.log", stages, "")
	l.start()
	now := time.Now().UTC()
	put := func(stream, flag, text string) {
		now = now.Add(time.Millisecond)
		l.appendToFile("0.log", fmt.Sprintf("%s %s %s %s\n", now.Format(time.RFC3339Nano), stream, flag, text))
	}
	// The trace is on stdout; meanwhile whole lines pass on stderr.
	want := "panic: no"
	aside := 0
	pass := func() {
		put("stderr", "F", fmt.Sprint("aside ", aside))
		aside++
		if aside > 1 { // the previous entry is complete
			before := fmt.Sprint("aside ", aside-2)
			l.waitUntil(20*time.Second, before+" arrives", func() bool { return l.hasLine(before) })
		}
	}
	put("stdout", "F", "panic: no")
	put("stdout", "P", "  at ")
	for i, change := range []func(){
		func() { l.stop(); l.start() },
		func() { l.kill(); l.start() },
		func() {
			l.configureTailing("*.log", "  stage.static_labels {\n    values = {v = \"2\"}\n  }\n"+stages, "")
			if status, body := l.get("/-/reload"); status != http.StatusOK {
				t.Fatalf("reload: %d %s", status, body)
			}
		},
		func() { l.kill(); l.start() },
	} {
		pass()
		pass()
		change()
		pass()
		put("stdout", "F", fmt.Sprint("line ", i))
		put("stdout", "P", "  at ")
		want += fmt.Sprint("\n  at line ", i)
	}
	put("stdout", "F", "end")
	put("stdout", "F", "next")
	want += "\n  at end"
	l.waitUntil(20*time.Second, "the trace arrives", func() bool { return l.hasLine(want) })
	put("stderr", "F", "last")
	l.waitUntil(20*time.Second, "the lines beside it arrive", func() bool { return l.hasLine(fmt.Sprint("aside ", aside-1)) })
	l.stop()
	seen := map[string]int{}
	for _, line := range l.loki.Lines() {
		seen[line.Text]++
		if line.Text != want && !strings.HasPrefix(line.Text, "aside") {
			t.Errorf("a line is %q", line.Text)
		}
	}
	for text, n := range seen {
		if n != 1 {
			t.Errorf("%q came %d times", text, n)
		}
	}
	if len(seen) != aside+1 {
		t.Errorf("%d lines came; want %d", len(seen), aside+1)
	}
}
