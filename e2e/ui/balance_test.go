package ui

import (
	"net/url"
	"slices"
	"strings"
	"testing"
)

// A failing stage is one click from the overview, and a row of Volume opens its rule.
func TestFailuresAndVolumeLeadToTheirCause(t *testing.T) {
	t.Parallel()
	const markup = `<b onclick="alert(1)">`
	dir := t.TempDir()
	writeLog(t, dir, "app/"+markup+".log", slices.Repeat([]string{markup + " GET /", "GET /healthz"}, 50)...)
	fx := newLogsFixture(t, dir)
	fx.config = "livedebugging { enabled = true }\n" + strings.Replace(fx.config, "  forward_to = [loki.write.store.receiver, loki.write.dead.receiver]", `
		stage.json { expressions = {level = ""} }
		stage.labels { values = {level = ""} }
		forward_to = [loki.write.store.receiver]`, 1)
	fx.startNodes("a", "b")
	p := openTab(t, lightMode)
	check := func(name string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			p.awaitText(text)
		}
		p.checkInAllModes(name)
	}
	follow := func(selector string) { p.openURL(p.eval[string]("document.querySelector('" + selector + "').href")) }

	p.openURL(fx.nodes["a"].url("/"))
	p.waitUntil("the stage is a problem",
		`[...document.querySelectorAll("#problems .message")].some(e => e.title.includes("stage 2 (json), had errors for 100 of 100 lines"))`)
	follow(`#problems a[href$="loki.process.app"]`)
	p.waitUntil("the history is drawn", `document.querySelector("#account-0 canvas") !== null`)
	check("balance", "Sums of 2 nodes", "the text is not a JSON object", markup+" GET /")
	p.openURL(fx.nodes["a"].url("/graph?window=300"))
	check("graph-lines", "lines/s")
	p.openURL(fx.nodes["a"].url("/volume?by=filename"))
	check("volume-lines", "100 lines", markup)
	follow(`.volume a[href*="relabel"]`)
	p.awaitText("dropped here")
	p.openURL(fx.nodes["a"].url("/relabel?" + url.Values{"rules": {`stage.logfmt { mapping = {a = ""} }`}, "input": {"a=1 " + markup}}.Encode()))
	check("try-stages", `1 stage.logfmt: a="1"`, markup)
}
