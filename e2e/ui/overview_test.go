package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// overviewConfig adds lines and spans to the samples of config. It takes the path of a log, the URL
// of the receiver and the address of the OTLP listener.
const overviewConfig = `
loki.source.file "app" {
  targets    = [{__path__ = %[1]q, job = "app"}]
  forward_to = [loki.write.logs.receiver]
}

loki.write "logs" {
  endpoint {
    url = "%[2]s/push"
  }
}

otelcol.receiver.otlp "apps" {
  http {
    endpoint = coalesce({a = %[3]q}[sys.env("NODE")], "127.0.0.1:0")
  }
  output {
    traces = [otelcol.exporter.otlphttp.traces.input]
  }
}

otelcol.exporter.otlphttp "traces" {
  client {
    endpoint = %[2]q
  }
}
`

// sendSpan sends one span to an OTLP listener.
func sendSpan(t *testing.T, addr string) {
	t.Helper()
	const body = `{"resourceSpans":[{"scopeSpans":[{"spans":[
		{"name":"pay","traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708"}]}]}]}`
	resp, err := http.Post("http://"+addr+"/v1/traces", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}

// awaitTotals waits until the overview shows the totals of a signal: in, delivered and lost.
func (p *tab) awaitTotals(unit, want string) {
	p.t.Helper()
	p.waitUntil("the totals of "+unit+" are "+want, fmt.Sprintf(
		`[...document.querySelectorAll("#signal-%s dd:last-child")].map(e => e.innerText).join(" ") === %q`, unit, want))
}

// The overview of a healthy fleet fits one screen. Without a reload, it then shows a loss and a dead
// node.
func TestOverviewShowsHealthAndFaults(t *testing.T) {
	t.Parallel()
	var rejects atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if rejects.Load() {
			http.Error(w, "unknown tenant", http.StatusBadRequest)
		}
	}))
	t.Cleanup(receiver.Close)

	dir := t.TempDir()
	writeLog(t, dir, "app.log", slices.Repeat([]string{"GET /"}, 40)...)
	otlp := testnet.ReserveAddr(t)
	fx := newFixture(t, 12)
	fx.config += fmt.Sprintf(overviewConfig, dir+"/app.log", receiver.URL, otlp)
	fx.startNodes("a", "b", "c")
	sendSpan(t, otlp)

	p := openTab(t, displayMode{"laptop", false, 1280, 800})
	p.openURL(fx.nodes["b"].url("/"))
	p.awaitTotals("lines", "120 120 0") // each node reads the file
	p.awaitTotals("spans", "1 1 0")
	p.waitUntil("samples are counted", `document.querySelector("#signal-samples") !== null`)
	p.awaitText("All is well")
	if over := p.eval[int]("document.documentElement.scrollHeight - innerHeight"); over > 0 {
		t.Errorf("the page is %d pixels higher than the window", over)
	}
	p.saveScreenshot("overview-healthy-laptop")

	// A new URL and a new name leave the totals as they are.
	fx.nodes["b"].editConfig("/push", "/other")
	fx.nodes["b"].editConfig("/other", "/push")
	fx.nodes["a"].editConfig(`otlp "apps"`, `otlp "renamed"`)
	fx.nodes["a"].editConfig(`otlp "renamed"`, `otlp "apps"`)

	rejects.Store(true)
	sendSpan(t, otlp)
	fx.nodes["c"].kill()
	p.awaitTotals("spans", "2 1 1")
	p.awaitTotals("lines", "80 80 0")
	p.waitUntil("c is dead", `document.querySelector("#node-c")?.innerText.includes("dead")`)
	p.waitUntil("the loss has a row", `[...document.querySelectorAll("#problems tr")].some(r =>
		["Data lost", "otelcol.exporter.otlphttp.traces", "400", "Runbook"].every(text => r.innerText.includes(text)))`)
	p.waitUntil("the red box says why", `document.querySelector(".graph [data-severity=lost] .cause")?.innerText.includes("400")`)
	if over := p.eval[float64](`document.querySelector("#node-c").getBoundingClientRect().bottom - innerHeight`); over > 0 {
		t.Errorf("the dead node ends %g pixels below the window", over)
	}
	p.checkInAllModes("overview-faults")

	p.setDisplayMode(phoneMode)
	p.openURL(fx.nodes["b"].url("/components"))
	p.awaitText("Data lost")
	if p.eval[bool](`(e => e.scrollHeight > e.clientHeight + 1)(document.querySelector("#strip > span"))`) {
		t.Error("the banner cuts the cause on a phone")
	}
}
