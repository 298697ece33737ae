package ui

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
)

// A proxy forwards requests to a node, and has its own error page, as nginx does.
type proxy struct {
	*httptest.Server
	override atomic.Pointer[http.HandlerFunc] // responds instead of the node
}

// startProxy starts a proxy for the node at addr.
func startProxy(t *testing.T, addr string) *proxy {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		w.Header().Set("Content-Type", "text/html")
		w.WriteHeader(http.StatusBadGateway)
		fmt.Fprint(w, "<html><head><title>502 Bad Gateway</title></head><body><h1>502 Bad Gateway</h1></body></html>")
	}

	px := new(proxy)
	px.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if override := px.override.Load(); override != nil {
			(*override)(w, r)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(func() { px.CloseClientConnections(); px.Close() })
	return px
}

// awaitLive waits until the page is live, and shows a text.
func (p *tab) awaitLive(text string) {
	p.t.Helper()
	p.waitUntil("the page is live", `document.querySelector("#pause").innerText === "Live" && !document.querySelector("#stale").innerText`)
	p.awaitText(text)
}

// awaitOffline waits until the page has lost its node for a reason, and checks that it gives no verdict.
func (p *tab) awaitOffline(reason string) {
	p.t.Helper()
	p.awaitText(reason)
	p.waitUntil("the notice has the time", `/^No connection to the node since .*\d:\d\d:\d\d/.test(document.querySelector("#stale").innerText)`)

	text := p.eval[string](`document.title + "\n" + document.body.innerText`)
	for _, wrong := range []string{"All is well", "Live\n", "Bad Gateway", "Sign in"} {
		if strings.Contains(text, wrong) {
			p.t.Errorf("a page without its node shows %q:\n%s", wrong, text)
		}
	}
}

func TestDeadNodeBehindAProxyIsShown(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startAlone()
	px := startProxy(t, fx.nodes["a"].addr)

	// The pages have the verdict in their content, in the banner, and beside a result that is not refreshed.
	var tabs []*tab
	for _, path := range []string{"/", "/debug/prometheus.scrape.shops", "/why?q=up"} {
		p := openTab(t, lightMode)
		p.expectError("Failed to load resource")
		p.openURL(px.URL + path)
		p.awaitText("All is well")
		tabs = append(tabs, p)
	}
	overview, debug := tabs[0], tabs[1]

	fx.nodes["a"].kill()
	for _, p := range tabs {
		p.awaitOffline("HTTP status 502")
	}

	notice := overview.eval[string](`document.querySelector("#stale").innerText`)
	overview.checkInAllModes("offline")
	debug.runActions(chromedp.Click(`[data-do="clear"]`))
	if later := overview.eval[string](`document.querySelector("#stale").innerText`); later != notice {
		t.Errorf("the notice has changed from %q to %q", notice, later)
	}

	fx.startAlone()
	overview.awaitLive("Delivered")
	debug.awaitLive("sold_total")
	tabs[2].waitUntil("the banner returns", `document.querySelector("#strip").checkVisibility()`)
}

func TestProxyThatDoesNotForwardIsShown(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 5)
	fx.startAlone()

	f := func(name, reason string, respond http.HandlerFunc) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			px := startProxy(t, fx.nodes["a"].addr)
			p := openTab(t, lightMode)
			p.openURL(px.URL + "/targets")
			p.awaitLive("All is well")

			px.override.Store(&respond)
			p.awaitOffline(reason)

			px.override.Store(nil)
			p.awaitLive("All is well")
		})
	}
	f("hang", "timed out", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	f("login", "perhaps for a login", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<!doctype html><title>Sign in</title><main id="main">Sign in</main>`)
	})
}
