package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// discoveryConfig has targets, but scrapes none. SD is a placeholder.
const discoveryConfig = `
livedebugging { enabled = true }

discovery.http "shops" {
  url              = "SD"
  refresh_interval = "1h"
}
`

// maxStreamElements is a number of elements that a browser lays out within a frame or two.
const maxStreamElements = 10_000

func TestLiveDebuggingHandlesManyItems(t *testing.T) {
	t.Parallel()
	addresses := make([]string, 100_000)
	for i := range addresses {
		addresses[i] = fmt.Sprint("shop-", i, ":80")
	}
	list := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `[{"targets": ["%s"]}]`, strings.Join(addresses, `", "`))
	}))
	t.Cleanup(list.Close)

	fx := newFixture(t, 0)
	fx.config = strings.Replace(discoveryConfig, "SD", list.URL, 1)
	fx.startAlone()
	p := openTab(t, lightMode)
	p.openURL(fx.nodes["a"].url("/debug/discovery.http.shops"))
	p.awaitText("items came too fast")
	p.awaitText("The last 300 lines are shown")
	if n := p.eval[int](`document.querySelectorAll("#stream *").length`); n > maxStreamElements {
		t.Errorf("the stream has %d elements; want at most %d", n, maxStreamElements)
	}
	p.saveScreenshot("debug-many-light")
	p.setDisplayMode(phoneMode)
	p.checkWidth()
	p.saveScreenshot("debug-many-phone")
	p.setDisplayMode(lightMode)

	// Without TLS, browsers offer the clipboard API only to localhost.
	p.runActions(runScript(`
		Object.defineProperty(navigator, "clipboard", {value: undefined});
		addEventListener("copy", e => window.copied = e.clipboardData.getData("text/plain"));`))
	p.runActions(chromedp.Click(`[data-do="copy"]`))
	p.waitUntil("all kept lines are copied", `window.copied?.split("\n").length === 5000`)

	known := p.eval[string](`document.querySelector("#stream").lastChild.innerText.match(/shop-\d+:80/)[0]`)
	for _, name := range []string{known, addresses[0], addresses[len(addresses)-1]} {
		p.runActions(runScript(`document.querySelector("[data-search]").select()`), chromedp.Focus("[data-search]"), insertText(name))
		p.waitUntil("the filter applies", `document.querySelector("#stream-note").innerText === ""`)
		p.waitUntil(name+" is found", fmt.Sprintf(`document.querySelector("#stream").innerText.includes('%s')`, name))
		if text := p.eval[string](`document.querySelector("#stream").innerText`); strings.Count(text, "shop-") != 1 {
			t.Errorf("the filter %s shows:\n%s", name, text)
		}
	}
}

func TestLiveDebuggingResumesWhenTurnedOnAgain(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 3)
	fx.config = discoveryConfig
	fx.startAlone()
	p := openTab(t, lightMode)
	p.expectError("403")
	p.openURL(fx.nodes["a"].url("/debug/discovery.http.shops"))
	p.awaitText("shop-0002")

	fx.nodes["a"].editConfig("enabled = true", "enabled = false")
	p.awaitText("Live debugging is off")

	fx.nodes["a"].editConfig("enabled = false", "enabled = true")
	p.awaitText("shop-0002")
	p.runActions(chromedp.Click(`[data-do="pause"]`))
	p.awaitText("Paused at 4 lines")
}
