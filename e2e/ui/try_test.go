package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const statementsConfig = `
otelcol.processor.transform "team" {
  log_statements {
    context    = "log"
    statements = ["set(attributes[\"team\"], \"tills\")"]
  }
  output {}
}

otelcol.processor.filter "queues" {
  metrics {
    metric = ["name == \"queue_length\""]
  }
  output {}
}

livedebugging {
  enabled = true
}
`

// appendLines appends a line to a file ten times a second until the test ends.
func appendLines(t *testing.T, path, line string) {
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}

	go func() {
		defer file.Close()
		for t.Context().Err() == nil {
			fmt.Fprintln(file, line)
			time.Sleep(100 * time.Millisecond)
		}
	}()
}

// Try rules opens with a result: of an example, or of the rules of a component. The node has no
// clustering.
func TestTryRulesOpensWithAResult(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeLog(t, dir, "app/web.log", "GET /healthz <b>")
	appendLines(t, filepath.Join(dir, "app/web.log"), "GET /healthz <b>")
	fx := newLogsFixture(t, dir)
	fx.config += statementsConfig
	fx.flags = []string{"--cluster.enabled=false"}
	fx.startNodes("a")

	p := openTab(t, lightMode)
	f := func(path, want string) {
		t.Helper()
		p.openURL(fx.nodes["a"].url(path))
		p.waitUntil(path+" shows "+want, fmt.Sprintf(`document.querySelector("#trial-result").innerText.includes(%q)`, want))
		if !p.eval[bool](`document.querySelector("#tried").getBoundingClientRect().top < innerHeight / 2`) {
			t.Errorf("%s: the result is not beside the form", path)
		}
	}
	f("/relabel", `host="10.0.0.7"`)
	f("/relabel?example=ottl", "GET /orders/{id}")
	f("/relabel?example=stages", `level="error"`)
	f("/relabel?of=otelcol.processor.transform.team", "tills")
	f("/relabel?of=otelcol.processor.filter.queues", "Output: none")
	f("/relabel?of=loki.process.app", "GET /healthz <b>")
	p.checkInAllModes("try-component")

	p.openURL(fx.nodes["a"].url("/debug/loki.process.app"))
	p.waitUntil("items are coloured", `document.querySelector("#stream .syntax-block")?.innerText === "stage.drop"`)
	p.awaitText("GET /healthz <b>")
	p.saveScreenshot("debug-lines")

	p.openURL(fx.nodes["a"].url("/"))
	p.waitUntil("the overview has lines", `document.querySelector("#signal-lines") !== null`)
	p.awaitText("1 node")
	p.saveScreenshot("overview-without-clustering")
}
