package ui

import (
	"net/url"
	"strings"
	"testing"
	"time"
)

// An open page shows that a node has died, without a reload.
func TestKilledNodeIsShownWithoutAReload(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 60)
	fx.startNodes("a", "b", "c")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/clustering"))
	p.waitUntil("all nodes serve", `["a", "b", "c"].every(n => document.querySelector("#node-" + n)?.innerText.includes("serving"))`)
	p.saveScreenshot("alive")
	p.eval[bool](`window.same = true`)
	began := time.Now()
	fx.nodes["c"].kill()
	p.waitUntil("the death of c is shown", `document.querySelector("#events").innerText.includes("died")`)
	t.Logf("the page showed the death %s after the kill", time.Since(began).Round(100*time.Millisecond))
	p.waitUntil("its death stays a problem", `document.querySelector("#strip").innerText.includes("died")`)
	p.waitUntil("c is listed as dead", `document.querySelector("#node-c .badge")?.innerText === "dead"`)
	if !p.eval[bool](`window.same === true`) {
		t.Error("the page was loaded again")
	}
	p.checkAccessibility()
	p.saveScreenshot("killed")
	p.openURL(fx.nodes["a"].url("/targets?owner=c"))
	p.awaitText("none matched of 52")
}

// If a label differs between nodes, every page shows a problem, and the Clustering page names
// the label.
func TestBrokenCoverageIsShown(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 30)
	fx.config = strings.Replace(fx.config, "MORE", `
  rule {
    target_label = "collector"
    replacement  = sys.env("NODE")
  }`, 1)
	fx.startNodes("a", "b", "c")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["b"].url("/"))
	p.waitUntil("the strip shows a problem", `document.querySelector("#strip.bad") !== null`)
	p.openURL(fx.nodes["b"].url("/clustering"))
	p.waitUntil("the label is named", `document.querySelector("#coverage").innerText.includes("collector")`)
	p.checkInAllModes("broken")
}

// Size limits of a page, regardless of the size of the fleet. A page with a hundred rows uses half
// of them.
const (
	maxElements = 3000
	maxBytes    = 128 << 10
)

// Pages are no larger with ten thousand targets than with a few hundred, so each loads within a
// second. Load times are logged but not checked, because they depend on the machine.
func TestTenThousandTargetsFitOnAPage(t *testing.T) {
	fx := newFixture(t, 11700) // a seventh is dropped by a rule
	fx.config = strings.Replace(fx.config, `"2s"`, `"60s"`, 1)
	fx.startNodes("a", "b", "c")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["b"].url("/targets"))
	p.waitUntil("all targets are known", `document.querySelector("main").innerText.includes("of 10,0")`)
	f := func(path string) {
		t.Helper()
		p.checkPageSize(fx.nodes["b"].url(path))
	}
	f("/targets")
	f("/targets?sort=-samples&offset=5000")
	f("/targets?q=" + url.QueryEscape(`{shop="s3"}`))
	f("/clustering")
	f("/target?" + fx.fetchTargetQuery())
	f("/component/prometheus.scrape.shops")
	p.saveScreenshot("ten-thousand")
}

// checkPageSize opens a URL, logs the load time, and fails the test if the page is too large.
func (p *tab) checkPageSize(url string) {
	p.t.Helper()
	p.openURL(url)
	p.waitUntil("the page is painted", `performance.getEntriesByType("paint").length > 0 && performance.getEntriesByType("navigation")[0].loadEventEnd > 0`)
	const nav = `performance.getEntriesByType("navigation")[0]`
	ms := p.eval[float64](`Math.max(` + nav + `.loadEventEnd, ...performance.getEntriesByType("paint").map(e => e.startTime))`)
	elements, bytes := p.eval[int](`document.querySelectorAll("*").length`), p.eval[int](nav+`.decodedBodySize`)
	p.t.Logf("%-60s %4.0f ms, of which the server about %.0f; %d elements, %d KiB",
		url, ms, p.eval[float64](nav+`.responseEnd - `+nav+`.requestStart`), elements, bytes>>10)
	if elements > maxElements || bytes > maxBytes {
		p.t.Errorf("%s has %d elements in %d bytes; want at most %d in %d", url, elements, bytes, maxElements, maxBytes)
	}
}
