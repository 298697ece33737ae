package ui

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// logsConfig reads the files in a directory. Their lines go to a rate-limited stage, an endpoint
// that rejects some, and an unreachable endpoint. DIR and SINK are placeholders.
const logsConfig = `
local.file_match "all" {
  path_targets = [{__path__ = "DIR/app/**/*.log", job = "app"}]
}

loki.source.file "app" {
  targets    = local.file_match.all.targets
  forward_to = [loki.process.app.receiver]
}

loki.process "app" {
  stage.drop {
    expression = "healthz"
  }
  forward_to = [loki.write.store.receiver, loki.write.dead.receiver]
}

loki.source.file "slow" {
  targets    = [{__path__ = "DIR/slow.log", job = "slow"}, {__path__ = "DIR/app", job = "folder"}]
  forward_to = [loki.process.slow.receiver]
}

loki.process "slow" {
  stage.limit {
    rate  = 1
    burst = 1
  }
  forward_to = [loki.write.store.receiver]
}

loki.source.syslog "net" {
  listener {
    address = "127.0.0.1:0"
  }
  forward_to = [loki.write.store.receiver]
}

loki.write "store" {
  endpoint {
    url = "SINK/push"
    basic_auth {
      username = "till"
      password = "not-for-your-eyes"
    }
  }
}

loki.write "dead" {
  endpoint {
    url = "http://127.0.0.1:1/push"
  }
}
`

// newLogsFixture prepares a fixture whose nodes read the files below dir.
func newLogsFixture(t *testing.T, dir string) *fixture {
	fx := newFixture(t, 1)
	sink := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); bytes.Contains(body, []byte(rejectedSeries)) {
			http.Error(rw, "max entry size '262144' bytes exceeded for stream '{}', total ignored: 2 out of 3", http.StatusBadRequest)
			return
		}
		rw.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(func() { sink.CloseClientConnections(); sink.Close() })
	fx.config = strings.NewReplacer("DIR", dir, "SINK", sink.URL).Replace(logsConfig)
	return fx
}

// writeLog writes lines to a log below dir.
func writeLog(t *testing.T, dir, name string, lines ...string) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The Logs page shows which sources are behind and why, and the dropped lines,
// even with unusual file names. The Delivery page has the responses and losses of their endpoints.
func TestLogsThatAreBehindAreExplained(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeLog(t, dir, "app/web/access.log", "GET /", "GET /healthz", "GET /healthz")
	writeLog(t, dir, `app/<b onclick="alert(1)">&'.log`, "markup")
	writeLog(t, dir, "app/"+strings.Repeat("a-folder-with-a-long-name/", 20)+strings.Repeat("x", 200)+".log", "deep")
	writeLog(t, dir, "app/odd.log", "fine", rejectedSeries, rejectedSeries)
	writeLog(t, dir, "slow.log", strings.Split(strings.Repeat("a line that has to wait\n", 1000), "\n")...)
	fx := newLogsFixture(t, dir)
	fx.startNodes("a", "b")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/logs"))
	p.waitUntil("a file is behind", `[...document.querySelectorAll("tbody tr")].some(r => r.innerText.includes("slow.log") && r.innerText.includes("behind"))`)
	p.awaitText("it is a directory")
	p.awaitText("dropped by a stage (drop_stage)")
	p.awaitText(`<b onclick="alert(1)">&'.log`)
	p.checkInAllModes("logs-behind")

	p.openURL(fx.nodes["a"].url("/logs?q=SLOW&node=b"))
	p.waitUntil("one source is left", `document.querySelectorAll('[aria-label="Log sources"] tbody tr').length === 1`)
	p.openURL(fx.nodes["a"].url("/component/loki.source.file.slow"))
	p.awaitText("Logs")

	p.openURL(fx.nodes["a"].url("/remote-write"))
	p.awaitText("lines lost: longer than the receiver accepts")
	p.awaitText("connection refused")
	p.waitUntil("the loss is first, and red", `document.querySelector(".endpoint").matches(".is-bad[data-severity=lost]") &&
		document.querySelector(".endpoint h2").innerText.includes("loki.write.store")`)
	p.checkInAllModes("delivery-faults")
}

// The page is as small with ten thousand files as with fifty, and lists lagging files first.
func TestTenThousandLogsFitOnAPage(t *testing.T) {
	dir := t.TempDir()
	for i := range 10_000 {
		writeLog(t, dir, fmt.Sprintf("app/shop-%02d/till-%04d.log", i%50, i), "one", "two")
	}
	writeLog(t, dir, "slow.log", strings.Split(strings.Repeat("a line that has to wait\n", 1000), "\n")...)
	fx := newLogsFixture(t, dir)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/logs"))
	p.waitUntil("all files are found", `document.querySelector(".pager")?.innerText.includes("of 10,003")`)
	p.waitUntil("all files are read", `document.querySelector("#counts").innerText.includes("10,001 current")`)
	p.waitUntil("the lagging file is listed first", `document.querySelectorAll("tbody tr")[1].innerText.includes("slow.log")`)
	p.checkPageSize(fx.nodes["a"].url("/logs"))
	p.checkPageSize(fx.nodes["a"].url("/logs?q=till-0777"))
	p.checkPageSize(fx.nodes["a"].url("/logs?offset=5000"))
	p.checkPageSize(fx.nodes["a"].url("/component/loki.source.file.app"))
	p.openURL(fx.nodes["a"].url("/logs"))
	p.saveScreenshot("logs-ten-thousand")
}
