package ui

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// Targets are grouped by job with the counts of all nodes and pages, and a start is not growth. The
// top of each page leads to a target that is down.
func TestTargetsAreGroupedAndVolumeIsSteady(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 120) // of which one fails
	fx.config = strings.Replace(fx.config, "MORE", `
  rule {
    source_labels = ["shop"]
    regex         = "s[0-3]"
    target_label  = "job"
    replacement   = "tills"
  }`, 1)
	fx.startNodes("a", "b")

	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/targets"))
	p.awaitText("102 up")
	p.waitUntil("the failing job is first",
		`/tills\s+1 down\s+68 up/.test(document.querySelector(".job header").innerText)`)
	p.awaitText(`instance="shop-0113"`)
	p.checkInAllModes("targets-by-job")

	p.openURL(fx.nodes["a"].url("/volume"))
	p.awaitText("growth 0, churn 0")
	p.awaitText("instance (102)")
	p.saveScreenshot("volume-steady")

	p.waitUntil("the strip counts the target", `document.querySelector("#strip").innerText.includes("1 of 69 targets down in job tills")`)
	p.runActions(chromedp.Click(`#strip span a[href*="/targets"]`), chromedp.WaitVisible("#counts"))
	p.waitUntil("only the failing target is listed", `document.querySelectorAll("tbody tr").length === 1`)
	p.awaitText("shop-0113")
	p.awaitText("503")
}
