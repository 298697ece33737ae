package ui

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// checkInEachMode checks the open page and saves its screenshots.
func checkInEachMode(p *tab, name string) {
	for _, mode := range displayModes {
		p.setDisplayMode(mode)
		p.checkAccessibility()
		p.checkWidth()
		p.saveScreenshot(name + "-" + mode.name)
	}
	p.setDisplayMode(displayModes[0])
}

// The Delivery page has the endpoints for logs, with their responses and losses.
func TestDeliveryOfLogsIsExplained(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeLog(t, dir, "app/odd.log", "fine", rejectedSeries, rejectedSeries)
	fx := newLogsFixture(t, dir)
	fx.startNodes("a")

	p := openTab(t, displayModes[0])
	p.openURL(fx.nodes["a"].url("/remote-write"))
	p.awaitText("lines lost: longer than the receiver accepts")
	p.awaitText("connection refused")
	p.waitUntil("the loss is first, and red", `document.querySelector(".endpoint").matches(".is-bad") &&
		document.querySelector(".endpoint h2").innerText.includes("loki.write.store")`)
	checkInEachMode(p, "delivery-faults")
	if strings.Contains(eval[string](p, "document.documentElement.outerHTML"), "not-for-your-eyes") {
		t.Error("the page holds a password")
	}
}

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

// Try rules opens with a result: of an example, or of the rules of a component.
func TestTryRulesOpensWithAResult(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeLog(t, dir, "app/web.log", "GET /healthz <b>")
	appendLines(t, filepath.Join(dir, "app/web.log"), "GET /healthz <b>")
	fx := newLogsFixture(t, dir)
	fx.config += statementsConfig
	fx.startNodes("a")

	p := openTab(t, displayModes[0])
	f := func(path, want string) {
		t.Helper()
		p.openURL(fx.nodes["a"].url(path))
		p.waitUntil(path+" shows "+want, fmt.Sprintf(`document.querySelector("#trial-result").innerText.includes(%q)`, want))
		if !eval[bool](p, `document.querySelector("#tried").getBoundingClientRect().top < innerHeight / 2`) {
			t.Errorf("%s: the result is not beside the form", path)
		}
	}
	f("/relabel", `host="10.0.0.7"`)
	f("/relabel?example=ottl", "GET /orders/{id}")
	f("/relabel?example=stages", `level="error"`)
	f("/relabel?of=otelcol.processor.transform.team", "tills")
	f("/relabel?of=otelcol.processor.filter.queues", "Output: none")
	f("/relabel?of=loki.process.app", "GET /healthz <b>")
	checkInEachMode(p, "try-component")

	p.openURL(fx.nodes["a"].url("/debug/loki.process.app"))
	p.waitUntil("items are coloured", `document.querySelector("#stream .syntax-block")?.innerText === "stage.drop"`)
	p.awaitText("GET /healthz <b>")
	p.saveScreenshot("debug-lines")
}
