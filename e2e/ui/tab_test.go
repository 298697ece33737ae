package ui

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// axe is the accessibility checker axe-core.
//
//go:embed testdata/axe.min.js
var axe string

// pageTimeout bounds each browser action and each wait for a condition.
const pageTimeout = time.Minute

// A displayMode is a colour scheme and a viewport size.
type displayMode struct {
	name          string
	dark          bool
	width, height int64
}

// The modes in which each page is tested.
var (
	lightMode = displayMode{"light", false, 1280, 900}
	darkMode  = displayMode{"dark", true, 1280, 900}
	phoneMode = displayMode{"phone", false, 360, 740}
)

// A tab is a browser page. Its errors and warnings fail the test.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu            sync.Mutex
	expectedError string // errors that contain this text are ignored
	faults        []string
	requests      int
}

// openTab opens a tab, which is closed when the test ends.
func openTab(t *testing.T, mode displayMode) *tab {
	t.Helper()
	if browser == nil {
		t.Skip("needs chromium in the PATH; .ci/install installs it")
	}
	ctx, cancel := chromedp.NewContext(browser)
	p := &tab{t: t, ctx: ctx}
	t.Cleanup(func() {
		p.checkNoErrors()
		cancel()
	})

	// This opens the tab, which lives as long as ctx.
	if err := chromedp.Listen(ctx, p.handleEvent); err != nil {
		t.Fatalf("open a tab: %s", err)
	}
	p.runActions(
		newCommand(log.Enable, cdp.Empty{}),
		newCommand(network.Enable, network.EnableParams{}),
		newCommand(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}))
	p.setDisplayMode(mode)
	return p
}

// setDisplayMode applies mode to the current page and later ones.
func (p *tab) setDisplayMode(mode displayMode) {
	p.t.Helper()
	scheme := "light"
	if mode.dark {
		scheme = "dark"
	}

	device := emulation.SetDeviceMetricsOverrideParams{
		Width:             mode.width,
		Height:            mode.height,
		DeviceScaleFactor: 1,
		Mobile:            mode.width < 500,
	}
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	p.runActions(newCommand(emulation.SetDeviceMetricsOverride, device), newCommand(emulation.SetEmulatedMedia, media))
}

// handleEvent records the page's errors, warnings and external requests until the test function
// returns. The cleanup then kills the nodes, which fails any refresh of a page that is still open.
func (p *tab) handleEvent(event any) {
	if p.t.Context().Err() != nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		exception := &chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}
		p.faults = append(p.faults, "exception: "+exception.Error())
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
			p.faults = append(p.faults, fmt.Sprintf("console: %s", e.Args[0].Value))
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
			p.faults = append(p.faults, fmt.Sprintf("log: %s %s", e.Entry.Text, e.Entry.URL))
		}
	case *network.EventRequestWillBeSent:
		p.requests++
		if !strings.HasPrefix(e.Request.URL, "http://127.0.0.1:") && !strings.HasPrefix(e.Request.URL, "data:") {
			p.faults = append(p.faults, "external request: "+e.Request.URL)
		}
	}
}

// checkNoErrors fails the test if the page has had unexpected errors since the last call.
func (p *tab) checkNoErrors() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, fault := range p.faults {
		if p.expectedError == "" || !strings.Contains(fault, p.expectedError) {
			p.t.Errorf("error on the page: %s", fault)
		}
	}
	p.faults = nil
}

// expectError ignores errors that contain text.
func (p *tab) expectError(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expectedError = text
}

// newCommand returns an action that sends a command of the DevTools protocol.
func newCommand[P, R any](command cdp.Command[P, R], params P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, command, params)
		return err
	})
}

func insertText(text string) chromedp.Action[chromedp.Void] {
	return newCommand(input.InsertText, input.InsertTextParams{Text: text})
}

func runScript(script string) chromedp.Action[chromedp.Void] {
	return chromedp.Evaluate[chromedp.Void](script)
}

// runAction returns the result of an action, or fails the test.
func (p *tab) runAction[T any](action chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, pageTimeout)
	defer cancel()

	result, err := chromedp.Run(ctx, action)
	if err != nil {
		p.t.Fatalf("drive the browser: %s", err)
	}
	return result
}

func (p *tab) runActions(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	p.runAction(chromedp.Steps(actions...))
}

// openURL opens a URL and waits until it is loaded.
func (p *tab) openURL(url string) {
	p.t.Helper()
	p.runActions(chromedp.Navigate(url), chromedp.WaitReady("#main"))
}

// eval returns the value of a script's last expression.
func (p *tab) eval[T any](script string) T {
	p.t.Helper()
	return p.runAction(chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
}

// waitUntil waits until a JavaScript condition is true, or fails the test with the text of the
// page.
func (p *tab) waitUntil(what, condition string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, pageTimeout)
	defer cancel()
	began := time.Now()
	if _, err := chromedp.Run(ctx, chromedp.Poll[bool](condition, chromedp.WithPollingInterval(50*time.Millisecond))); err != nil {
		waited := time.Since(began).Round(time.Second)
		p.saveScreenshot("fault")

		// The summary of CI quotes only the first lines of a failure.
		text := strings.ReplaceAll(p.eval[string]("document.body.innerText"), "\n", " | ")
		p.t.Fatalf("%s: not within %s: %s; the page shows: %s", what, waited, err, text)
	}
}

// awaitText waits until the page shows a text.
func (p *tab) awaitText(text string) {
	p.t.Helper()
	quoted, _ := json.Marshal(text)
	p.waitUntil("the page shows "+text, fmt.Sprintf("document.body.innerText.includes(%s)", quoted))
}

// captureScreenshot returns a part of the page as PNG; with a nil clip, all of it.
func (p *tab) captureScreenshot(clip *page.Viewport) []byte {
	p.t.Helper()
	params := page.CaptureScreenshotParams{Clip: clip, CaptureBeyondViewport: new(true)}
	capture := func(ctx context.Context, t *chromedp.Target) (page.CaptureScreenshotResult, error) {
		return cdp.Call(ctx, t, page.CaptureScreenshot, params)
	}
	return p.runAction(capture).Data
}

// saveScreenshot saves a screenshot of the whole page.
func (p *tab) saveScreenshot(name string) {
	p.t.Helper()
	png := p.captureScreenshot(nil)
	if err := os.WriteFile(filepath.Join(*shots, name+".png"), png, 0o644); err != nil {
		p.t.Error(err)
	}
}

// checkInAllModes checks the open page, and saves a screenshot of each mode. It ends in lightMode.
func (p *tab) checkInAllModes(name string) {
	p.t.Helper()
	for _, mode := range []displayMode{phoneMode, darkMode, lightMode} {
		p.setDisplayMode(mode)
		if mode.dark {
			p.checkAxeRules("color-contrast", "link-in-text-block") // only the colours differ from lightMode
		} else {
			p.checkAccessibility()
		}
		p.checkWidth()
		p.saveScreenshot(name + "-" + mode.name)
	}

	p.checkStatefulElements()
	if strings.Contains(p.eval[string]("document.documentElement.outerHTML"), "not-for-your-eyes") {
		p.t.Error("the page holds a password")
	}
}

// checkAccessibility fails the test for each violation that axe finds.
func (p *tab) checkAccessibility() {
	p.t.Helper()
	p.checkAxeRules("wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice")
}

// checkAxeRules fails the test for each violation of the rules with the given IDs or tags.
func (p *tab) checkAxeRules(names ...string) {
	p.t.Helper()
	if !p.eval[bool](`"axe" in window`) {
		p.eval[bool](axe + "; true")
	}

	quoted, _ := json.Marshal(names)
	found := p.eval[[]string](`axe.run(document, {runOnly: ` + string(quoted) + `, resultTypes: ["violations"]})
		.then(r => r.violations.map(v => v.id + ": " + v.help + "\n" + v.nodes.slice(0, 3).map(n => "  " + n.html + "\n  " + n.failureSummary).join("\n")))`)
	for _, f := range found {
		p.t.Errorf("not accessible: %s", f)
	}
}

// checkWidth fails the test if the page is wider than the window.
func (p *tab) checkWidth() {
	p.t.Helper()
	if over := p.eval[int]("document.documentElement.scrollWidth - innerWidth"); over > 0 {
		p.t.Errorf("the page is %d pixels wider than the window; the widest:\n%s", over, p.eval[string](`
			[...document.querySelectorAll("body *")].filter(e => e.getBoundingClientRect().right > innerWidth + 1 && !e.closest(".scroll, pre"))
				.slice(0, 5).map(e => e.outerHTML.slice(0, 120)).join("\n")`))
	}
}

// checkStatefulElements fails the test for each element that has client-side state but no unique ID,
// because a refresh may replace such an element.
func (p *tab) checkStatefulElements() {
	p.t.Helper()
	for _, element := range p.eval[[]string](`
		[...document.querySelectorAll("details, form, .scroll, [data-own], [data-keep]")]
			.filter(e => !e.closest(".manual")) // its content never changes
			.filter(e => !e.id || document.querySelectorAll("#" + CSS.escape(e.id)).length > 1)
			.map(e => e.outerHTML.slice(0, 120))`) {
		p.t.Errorf("no unique ID: %s", element)
	}
}
