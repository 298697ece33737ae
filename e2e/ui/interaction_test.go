package ui

import (
	"strings"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// awaitRefreshes waits until the page has been refreshed n more times.
func (p *tab) awaitRefreshes(n int) {
	p.t.Helper()
	p.eval[bool](`window.times = 0; document.addEventListener("refreshed", () => window.times++); true`)
	for range n {
		// An unchanged page is neither sent nor morphed.
		p.waitUntil("the page is refreshed", "window.times > 0")
		p.eval[bool]("window.times = 0; true")
	}
}

// A refresh preserves the user's state: focus, open details, scroll positions, and text that is
// typed but not applied.
func TestRefreshPreservesPageState(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 30)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/component/prometheus.scrape.shops"))
	p.awaitText("Debug information")
	p.runActions(runScript(`
		window.opened = document.querySelector("main details");
		opened.open = true;
		window.link = document.querySelector("aside a");
		link.focus();
		window.scrollTo(0, 150);
		window.places = [opened, link];
	`))
	p.awaitRefreshes(2)
	f := func(condition, script string) {
		t.Helper()
		if !p.eval[bool](script) {
			t.Errorf("not true after a refresh: %s", condition)
		}
	}
	f("the same elements are there", "places.every(e => e.isConnected)")
	f("the opened details are open", "opened.open")
	f("the focus is where it was", "document.activeElement === link")
	f("the page is where it was", "Math.abs(scrollY - 150) < 2")
	p.runActions(runScript(`getSelection().selectAllChildren(document.querySelector("h1"))`))
	before := p.eval[string]("getSelection().toString()")
	p.waitUntil("two refresh intervals pass", "(window.since ??= performance.now(), performance.now() - since > 4500)")
	if after := p.eval[string]("getSelection().toString()"); after != before || before == "" {
		t.Errorf("selected was %q and is %q", before, after)
	}

	p.awaitText("Updates are paused while text is selected")
	f("the page does not claim to be live", `document.querySelector("#pause").innerText === "Paused"`)
	p.saveScreenshot("selection-light")
	p.runActions(runScript(`getSelection().removeAllRanges()`))
	p.awaitLive("Debug information")
}

// Opened details, scrolled tables and the focus survive a section that appears above them.
func TestRefreshPreservesStateBelowANewSection(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 30)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/component/prometheus.scrape.shops"))
	p.waitUntil("the page is complete", `["#balance", "main details", ".block tr:nth-child(20)"].every(s => document.querySelector(s))`)
	p.runActions(runScript(`
		document.querySelector("#balance").closest("section").remove();
		document.querySelector("aside li").remove();
		document.body.normalize();
		window.opened = document.querySelector("main details");
		opened.open = true;
		window.table = document.querySelector(".block .scroll");
		table.scrollTop = 40;
		window.link = document.querySelector("aside a");
		link.focus();
	`))
	p.waitUntil("the section appears", `document.querySelector("#balance") !== null`)
	for _, condition := range []string{
		`opened.isConnected && opened.open`,
		`table.isConnected && table.scrollTop === 40`,
		`document.activeElement === link && link.hash === "#arguments"`,
	} {
		if !p.eval[bool](condition) {
			t.Errorf("not true after a refresh: %s", condition)
		}
	}
}

// A click on text focuses the surrounding table or the whole content, which must still be updated.
func TestFocusedContentIsRefreshed(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/targets"))
	p.awaitText("shop-0001")
	for _, selector := range []string{"#main", ".scroll"} {
		p.runActions(chromedp.Focus(chromedp.CSS(selector)), runScript(`document.querySelector("tbody").replaceChildren()`))
		p.awaitText("shop-0001")
	}
}

// A filter that the user has set keeps its value, and still offers a node that joins later.
func TestChangedSelectGetsNewOptions(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 30)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/targets"))
	p.waitUntil("node a is offered", `document.querySelector("[name=owner] [value=a]") !== null`)
	p.runActions(chromedp.SetValue(chromedp.CSS("[name=owner]"), "a"))
	p.waitUntil("the filter applies", `location.search.includes("owner=a")`)
	fx.launchNode("b")
	p.waitUntil("node b is offered", `document.querySelector("[name=owner] [value=b]") !== null`)
	if got := p.eval[string](`document.querySelector("[name=owner]").value`); got != "a" {
		t.Errorf("the filter has the value %q; want a", got)
	}
}

// A phone hides the headers of columns, so it has a list of orders.
func TestPhoneSortsTargets(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 4)
	fx.config = strings.Replace(fx.config, "MORE", `
  rule {
    source_labels = ["shop"]
    target_label  = "job"
  }`, 1)
	fx.startNodes("a")
	p := openTab(t, phoneMode)
	p.openURL(fx.nodes["a"].url("/targets"))
	p.waitUntil("each job has a table", `document.querySelectorAll(".job").length === 4`)
	p.runActions(chromedp.WaitVisible("[name=sort]"), chromedp.SetValue(chromedp.CSS("[name=sort]"), "-samples"))
	p.waitUntil("one table is sorted", `document.querySelectorAll(".job").length === 1 && location.search === "?sort=-samples"`)
	p.checkInAllModes("targets-sorted")
}

// Filters apply while they are typed, and appear in the URL.
func TestFiltersApplyWhileTyped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/components"))
	p.awaitText("discovery.http.shops")
	slash := input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeRawKeyDown, Key: "/"}
	p.runActions(newCommand(input.DispatchKeyEvent, slash), insertText("remote"))
	p.waitUntil("one row is left", `document.querySelectorAll("tbody tr").length === 1`)
	if url := p.eval[string]("location.href"); !strings.HasSuffix(url, "/components?q=remote") {
		t.Errorf("the URL is %s", url)
	}
	if typed := p.eval[string]("document.activeElement.value"); typed != "remote" {
		t.Errorf("the field holds %q", typed)
	}
	p.runActions(chromedp.Reload(), chromedp.WaitReady("#main"))
	if n := p.eval[int](`document.querySelectorAll("tbody tr").length`); n != 1 {
		t.Errorf("after a reload there are %d rows", n)
	}
}

// Rules are tried while they are typed, and updates leave the text alone.
func TestRulesAreTriedWhileTyped(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/relabel?language=rules"))
	p.runActions(chromedp.Focus(`[name="labels"]`), insertText(`up{job=“api”}`), chromedp.Focus(`[name="rules"]`), insertText("rule {\n  source_labels = [\"job\"]\n"))
	p.waitUntil("half a rule is explained", `document.querySelector("#rules-fault") !== null`)
	p.runActions(insertText("  target_label = \"team\"\n}"))
	p.waitUntil("the rule is tried", `document.querySelector("#result")?.innerText.includes('team="api"')`)
	p.waitUntil("a refresh interval passes", "(window.since ??= performance.now(), performance.now() - since > 2500)")
	if typed := p.eval[string](`document.querySelector('[name="rules"]').value`); !strings.HasSuffix(typed, "\"team\"\n}") {
		t.Errorf("the field holds %q", typed)
	}
}

// The Delivery page shows how rejected series are handled.
func TestRejectedSeriesAreExplained(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 10)
	fx.hasRejectedSeries = true
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/delivery"))
	p.awaitText("has recently lost samples; current state: delivering")
	p.awaitText("Rejected on a")
	p.awaitText("ago: label value too long (for example")
	p.awaitText("the receiver answered HTTP 400")
	p.checkAccessibility()
	p.saveScreenshot("delivery-rejected-light")
}

// A healthy component keeps the time at which it became healthy.
func TestHealthKeepsItsTimestamp(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/components"))
	for _, id := range []string{"discovery.http.shops", "prometheus.scrape.shops"} {
		p.waitUntil(id+" has been healthy for some seconds", `[...document.querySelectorAll("tbody tr")].some(r =>
			r.innerText.includes("`+id+`") && /\b([6-9]|\d\d) s ago/.test(r.innerText))`)
	}
}

// A paused page stays as it is; a chosen theme stays chosen.
func TestPauseAndThemeAreKept(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/"))
	p.runActions(chromedp.Click("#pause"), chromedp.Click("#theme"))
	p.waitUntil("the page is dark", `document.documentElement.dataset.theme === "dark"`)
	before := p.eval[string]("document.querySelector('main').innerHTML")
	p.waitUntil("time passes", "(window.since ??= performance.now(), performance.now() - since > 4500)")
	if p.eval[string]("document.querySelector('main').innerHTML") != before {
		t.Error("a paused page has changed")
	}
	p.runActions(chromedp.Reload(), chromedp.WaitReady("#main"))
	if !p.eval[bool](`document.documentElement.dataset.theme === "dark" && document.getElementById("pause").ariaPressed === "true"`) {
		t.Error("after a reload the page is light, or not paused")
	}
	p.runActions(chromedp.Click("#theme"), chromedp.Click("#pause"))
}

// Live data arrives as a stream that can be filtered, paused and cleared.
func TestLiveDataStream(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 30)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/debug/prometheus.scrape.shops"))
	p.waitUntil("lines come", `document.querySelectorAll("#stream pre").length > 5`)
	p.saveScreenshot("debug-lines-light")
	p.runActions(chromedp.Click(`[data-do="pause"]`))
	count := p.eval[int](`document.querySelectorAll("#stream pre").length`)
	p.waitUntil("time passes", "(window.since ??= performance.now(), performance.now() - since > 3500)")
	if now := p.eval[int](`document.querySelectorAll("#stream pre").length`); now != count || p.eval[string](`document.querySelector('[data-do="pause"]').textContent`) != "Resume" {
		t.Errorf("a paused stream went from %d to %d lines", count, now)
	}
	p.waitUntil("waiting lines are counted", `/^Paused at [\d,]+ lines; [1-9][\d,]* newer$/.test(document.getElementById("stream-state").textContent)`)
	p.runActions(chromedp.Focus("[data-search]"), insertText("no line has this"))
	p.waitUntil("no line is left", `document.querySelectorAll("#stream pre").length === 0`)
	p.checkAccessibility()
	p.runActions(chromedp.Click(`[data-do="clear"]`))
	p.waitUntil("the stream is empty", `document.getElementById("stream-state").textContent.startsWith("Paused at 0 lines")`)
	if url := p.eval[string]("location.search"); !strings.Contains(url, "q=no+line") {
		t.Errorf("the query is %s", url)
	}
}

// The pipeline graph shows the rate on each edge, and keeps its zoom level across refreshes.
func TestGraphShowsRates(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 60)
	fx.startNodes("a")
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/graph"))
	p.waitUntil("samples flow along both edges", `[...document.querySelectorAll(".rate")].filter(e => /^[1-9]/.test(e.textContent)).length === 2`)
	p.saveScreenshot("graph-rates-light")
	p.checkAccessibility()
	width := p.eval[float64](`document.querySelector("svg.graph").getBoundingClientRect().width`)
	p.runActions(chromedp.Click(`[data-zoom="1.25"]`))
	p.awaitRefreshes(1)
	if now := p.eval[float64](`document.querySelector("svg.graph").getBoundingClientRect().width`); now < width*1.2 {
		t.Errorf("the graph is %g pixels wide after zooming in and an update; it was %g", now, width)
	}
	p.runActions(chromedp.Click(".graph .open"), chromedp.WaitVisible(`.crumbs [href="/component/till.first"]`))
}
