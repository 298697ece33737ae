package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// A victoriaLogs is a VictoriaLogs server behind a proxy that can fail. It stores a repeated line
// twice, so duplicates can be counted.
type victoriaLogs struct {
	l    *logFixture
	url  string // of VictoriaLogs itself
	down atomic.Bool
	slow atomic.Bool // the next response is late
}

// lateResponse is after the time at which a request to Loki is repeated, and before its timeout.
const lateResponse = 6 * time.Second

// startVictoriaLogs runs VictoriaLogs until the test ends, behind port 23200 of the fixture.
func startVictoriaLogs(l *logFixture) *victoriaLogs {
	t := l.fixture.t
	t.Helper()
	v := &victoriaLogs{l: l, url: "http://" + l.host + ":29428"}
	cmd := exec.Command(buildProgram(t, victoriaLogsProgram), "-httpListenAddr="+l.host+":29428", "-storageDataPath="+t.TempDir(), "-memory.allowedBytes=256MiB")
	l.must(cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	l.waitUntil(30*time.Second, "VictoriaLogs is ready", func() bool {
		_, err := v.get("/health")
		return err == nil
	})
	to, err := url.Parse(v.url)
	l.must(err)
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.Transport = directTransport
	proxy.ModifyResponse = func(*http.Response) error {
		if v.slow.Swap(false) {
			<-time.After(lateResponse)
		}
		return nil
	}
	server := l.serve(l.host+":23200", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if v.down.Load() {
			http.Error(w, "away", http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { server.Close() })
	return v
}

func (v *victoriaLogs) get(path string) ([]byte, error) { return fetchBody(v.url + path) }

// countLines returns the total and distinct numbers of stored lines.
func (v *victoriaLogs) countLines() (lines, different int) {
	return v.queryCounts("count() lines, count_uniq(_msg) different")
}

func (v *victoriaLogs) queryCounts(stats string) (lines, different int) {
	v.l.fixture.t.Helper()
	body, err := v.get("/select/logsql/query?query=" + url.QueryEscape("* | stats "+stats))
	v.l.must(err)
	var response struct {
		Lines     int `json:"lines,string"`
		Different int `json:"different,string"`
	}
	if len(body) > 0 {
		l := v.l
		l.must(json.Unmarshal(body, &response))
	}
	return response.Lines, response.Different
}

// divvy is killed again and again while it reads a backlog, before the receiver has any of it.
// Each line is stored once.
func TestKillsInABacklogRepeatNoLine(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	v := startVictoriaLogs(l)
	l.configureTailing("*.log", "  stage.logfmt {\n    mapping = {level = \"\"}\n  }\n  stage.labels {\n    values = {level = \"\"}\n  }\n", "")
	config, err := os.ReadFile(l.divvy.path("config.alloy"))
	l.must(err)
	l.configure(strings.Replace(string(config), ":23100/loki", ":23200/insert/loki", 1))
	const files, lines = 5, 60_000
	for f := range files {
		var b strings.Builder
		for n := range lines {
			fmt.Fprintf(&b, "level=%s file=%d n=%d text=%q\n", []string{"info", "warn", "error"}[n%3], f, n, strings.Repeat("x", n%150))
		}
		l.appendToFile(fmt.Sprintf("%d.log", f), b.String())
	}
	v.down.Store(true)
	rnd := rand.New(rand.NewPCG(1, 2))
	for range *kills {
		l.launch()
		l.waitUntil(20*time.Second, "some lines are read", func() bool {
			_, metrics := l.get("/metrics")
			return strings.Contains(metrics, "loki_source_file_read_lines_total")
		})
		l.wait(time.Duration(rnd.IntN(100)) * time.Millisecond)
		l.kill()
	}
	v.down.Store(false)
	l.start()
	l.waitUntil(2*time.Minute, "all lines are stored", func() bool {
		l.wait(time.Second)
		stored, _ := v.queryCounts("count() lines")
		return stored >= files*lines
	})
	l.stop()
	if stored, different := v.countLines(); stored != files*lines || different != files*lines {
		t.Errorf("%d lines are stored, %d different ones; want %d", stored, different, files*lines)
	}
}

func TestLateResponseOfVictoriaLogsRepeatsNoLine(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	v := startVictoriaLogs(l)
	l.configureTailing("*.log", "", "")
	config, err := os.ReadFile(l.divvy.path("config.alloy"))
	l.must(err)
	l.configure(strings.Replace(string(config), ":23100/loki", ":23200/insert/loki", 1))

	// Each line waits for the response to the one before it.
	deliver := func(n int) {
		l.appendToFile("app.log", fmt.Sprintf("line %d\n", n))
		l.waitUntil(time.Minute, "the line is stored", func() bool {
			l.wait(200 * time.Millisecond)
			_, different := v.countLines()
			return different == n
		})
	}

	l.appendToFile("app.log", "")
	l.start()
	deliver(1)
	v.slow.Store(true)
	deliver(2)
	deliver(3)

	if stored, _ := v.countLines(); stored != 3 {
		t.Errorf("%d lines are stored; want 3", stored)
	}
}
