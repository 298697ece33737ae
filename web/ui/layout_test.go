package ui

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Arguments and exports of the component test.part.
type (
	partArguments struct {
		Text   string            `alloy:"text,attr,optional"`
		Secret alloytypes.Secret `alloy:"secret,attr,optional"`
		Words  []string          `alloy:"words,attr,optional"`
		Sick   bool              `alloy:"sick,attr,optional"`
		To     []string          `alloy:"to,attr,optional"`
		Pairs  []partPair        `alloy:"pair,block,optional"`
	}
	partPair struct {
		Name  string `alloy:"name,attr"`
		Value int    `alloy:"value,attr,optional"`
	}
	partExports struct {
		Receiver string `alloy:"receiver,attr"`
	}
)

// A fakePart reports the configured health, and counts three samples.
type fakePart struct{ args partArguments }

func newPart(env component.Env, args partArguments) (component.Instance[partArguments], error) {
	env.Export(partExports{"the receiver"})
	env.Flow.Add(3)
	return &fakePart{args}, nil
}

func (p *fakePart) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

func (p *fakePart) Update(args partArguments) error {
	p.args = args
	return nil
}

func (p *fakePart) Health() component.Health {
	if p.args.Sick {
		return component.Health{State: component.Unhealthy, Message: "as told", Since: noon}
	}
	return component.Health{State: component.Healthy, Message: "fine", Since: noon}
}

// Explain returns dropped targets if the text argument is set.
func (p *fakePart) Explain(wanted func(before, after telemetry.Labels) bool) (list []status.Relabelling) {
	for i := 0; i < 12 && p.args.Text != ""; i++ {
		before := labelsOf("__address__", fmt.Sprintf("10.0.0.%d:80", i), "__meta_shop", "s<6>", "team", "tills")
		if wanted(before, telemetry.Labels{}) {
			list = append(list, status.Relabelling{Before: before, Steps: []status.Rule{{Rule: "drop: <6>"}}, Component: "test.part.one"})
		}
	}
	return list
}

var noon = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

const partsConfig = `
test.part "one" {
  text   = "<script>alert(1)</script> http://me:pa55word@host/ & more"
  secret = "pa55word"
  words  = ["a", "b"]
  to     = [inner.box.receiver]
  pair {
    name = "x"
  }
  pair {
    name  = "y"
    value = 7
  }
}
test.part "two" {
  sick = true
}
declare "inner" {
  test.part "deep" {
    to = [test.part.deeper.receiver]
  }
  test.part "deeper" { }
  export "receiver" {
    value = test.part.deep.receiver
  }
}
inner "box" { }
`

// partsUI returns a UI over a pipeline whose components all run, until the test ends.
func partsUI(t testing.TB, prefix string) *UI {
	t.Helper()
	kind := component.Of[partArguments, partExports]("test.part", newPart)
	kind.Data = live.Metrics
	p := pipeline.New(pipeline.Config{
		Kinds: []component.Kind{kind},
		Env:   component.Env{Dir: t.TempDir(), Registry: prometheus.NewRegistry()},
	})
	if err := p.Load(map[string][]byte{"a.alloy": []byte(partsConfig)}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	waits := func(c pipeline.ComponentState) bool { return c.Health.State == component.Unknown }
	for slices.ContainsFunc(p.Components(), waits) {
		runtime.Gosched()
	}
	return New(Config{
		Pipeline: p, Log: slog.New(slog.DiscardHandler), Self: "me", Version: "v0", Prefix: prefix,
		Now: func() time.Time { return noon.Add(time.Minute) },
	})
}

// getPage returns the response to a GET request. headers holds name-value pairs.
func getPage(u *UI, path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(http.MethodGet, path, nil)
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	u.ServeHTTP(w, r)
	return w
}

// partPages are paths of pages that need no fleet.
var partPages = []string{
	"/", "/components", "/components?q=part&health=healthy&sort=-since", "/component/test.part.one", "/component/inner.box",
	"/component/inner.box/test.part.deep", "/graph", "/graph/inner.box", "/debug/test.part.one", "/nowhere",
	"/relabel?labels=job%3Dapi&rules=-+action:+drop&from=test.part.one",
}

func TestPagesLoadNoExternalResources(t *testing.T) {
	u := partsUI(t, "")
	foreign := regexp.MustCompile(`(?i)(?:src|href)="(?:https?:)?//|<style|\sstyle=|\son[a-z]+=|<script>|javascript:`)
	for _, path := range partPages {
		w := getPage(u, path)
		if w.Header().Get("Content-Security-Policy") != contentSecurityPolicy {
			t.Errorf("%s has the policy %q", path, w.Header().Get("Content-Security-Policy"))
		}
		if found := foreign.FindString(w.Body.String()); found != "" {
			t.Errorf("%s holds %q", path, found)
		}
	}
}

func TestPagesHoldNoSecret(t *testing.T) {
	u := partsUI(t, "")
	for _, path := range append(partPages, "/component/test.part.one?value=arguments/0", "/component/test.part.one?value=arguments/1") {
		if w := getPage(u, path); strings.Contains(w.Body.String(), "pa55word") {
			t.Errorf("%s holds a password:\n%s", path, w.Body)
		}
	}
	if page := getPage(u, "/component/test.part.one").Body.String(); !strings.Contains(page, "(secret)") {
		t.Error("a secret is not shown as one")
	}
}

func TestHidingPasswordsPreservesTags(t *testing.T) {
	in := `<td>http://h/?password=x<br><span class="dim">y</span><i>http://u:x@h/</i>`
	want := `<td>http://h/?password=(redacted)<br><span class="dim">y</span><i>http://u:(redacted)@h/</i>`
	if got := string(hidePasswords(in)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLinksIncludePrefix(t *testing.T) {
	links := regexp.MustCompile(`(?:href|src)="([^"]*)"`)
	u := partsUI(t, "/tools/divvy/")
	for _, path := range partPages {
		w := getPage(u, "/tools/divvy"+path)
		if want := path == "/nowhere"; (w.Code == http.StatusNotFound) != want {
			t.Errorf("%s returned %d", path, w.Code)
		}
		for _, m := range links.FindAllStringSubmatch(w.Body.String(), -1) {
			to := m[1]
			if !strings.HasPrefix(to, "#") && !strings.HasPrefix(to, "/tools/divvy/") {
				t.Errorf("%s links to %s", path, to)
			}
		}
	}
}

func TestNoLinkIsBroken(t *testing.T) {
	links := regexp.MustCompile(`(?:href|src)="(/[^"#]*)`)
	u := partsUI(t, "")
	for _, path := range partPages {
		for _, m := range links.FindAllStringSubmatch(getPage(u, path).Body.String(), -1) {
			to := strings.ReplaceAll(m[1], "&amp;", "&")
			switch to {
			case "/metrics", "/-/support", "/clustering", "/targets", "/clustering?all=yes", "/logs", "/delivery", "/remote-write": // served elsewhere, or need a Fleet
				continue
			}
			if strings.HasPrefix(to, "/api/") {
				continue
			}
			if w := getPage(u, to); w.Code != http.StatusOK {
				t.Errorf("%s links to %s, which returned %d", path, to, w.Code)
			}
		}
	}
}

func TestAnUnchangedPageIsNotSentAgain(t *testing.T) {
	u := partsUI(t, "")
	first := getPage(u, "/")
	again := getPage(u, "/", "If-None-Match", first.Header().Get("ETag"))
	if again.Code != http.StatusNotModified || again.Body.Len() != 0 {
		t.Errorf("returned %d with %d bytes", again.Code, again.Body.Len())
	}
	if other := getPage(u, "/components?q=two", "If-None-Match", first.Header().Get("ETag")); other.Code != http.StatusOK {
		t.Errorf("another page returned %d", other.Code)
	}
}

func TestBannerShowsProblems(t *testing.T) {
	page := getPage(partsUI(t, ""), "/graph").Body.String()
	if !strings.Contains(page, "1 problem") || !strings.Contains(page, "Component test.part.two is unhealthy: as told") {
		t.Errorf("the page does not report the unhealthy component:\n%s", page)
	}
}

func TestUnknownAPIPathsReturnPlainText(t *testing.T) {
	u := partsUI(t, "/x")
	for _, path := range []string{"/x/api/v0/web/nothing", "/x/-/nothing"} {
		w := getPage(u, path)
		if w.Code != http.StatusNotFound || strings.Contains(w.Body.String(), "<") {
			t.Errorf("%s returned %d: %s", path, w.Code, w.Body)
		}
	}
}

// All assets, including vendored ones, are served as immutable under a versioned path.
func TestAssetsAreImmutable(t *testing.T) {
	u := partsUI(t, "/x")
	err := fs.WalkDir(assets, "assets", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		w := getPage(u, u.assets.url(strings.TrimPrefix(name, "assets/")))
		if w.Code != http.StatusOK || !strings.Contains(w.Header().Get("Cache-Control"), "immutable") {
			t.Errorf("%s returned %d, %q", name, w.Code, w.Header().Get("Cache-Control"))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if w := getPage(u, "/x/assets/older/ui.css"); w.Code != http.StatusNotFound {
		t.Errorf("an asset of another version returned %d", w.Code)
	}
}
