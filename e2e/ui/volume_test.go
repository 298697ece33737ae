package ui

import (
	"strings"
	"testing"
)

// Targets are grouped by job with the counts of all nodes and pages, and a start is not growth.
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

	p := openTab(t, displayModes[0])
	check := func(name string) {
		t.Helper()
		for _, mode := range displayModes {
			p.setDisplayMode(mode)
			p.checkAccessibility()
			p.checkWidth()
			p.saveScreenshot(name + "-" + mode.name)
		}
	}

	p.openURL(fx.nodes["a"].url("/targets"))
	p.awaitText("102 up")
	p.waitUntil("the failing job is first",
		`/tills\s+1 down\s+68 up/.test(document.querySelector(".job header").innerText)`)
	p.awaitText(`instance="shop-0113"`)
	check("targets-by-job")

	p.openURL(fx.nodes["a"].url("/volume"))
	p.awaitText("growth 0, churn 0")
	p.awaitText("top label")
	check("volume-steady")
}
