package faro

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// exampleMap maps the start of a script to the name pay in line 2 of cart.ts.
const exampleMap = `{"version": 3, "sources": ["webpack:///cart.ts"], "names": ["pay"], "mappings": "AACAA"}`

func newTestStore(cfg SourceMapConfig) *SourceMaps {
	cfg.Metrics = NewSourceMapMetrics(nil)
	return NewSourceMaps(cfg)
}

// newChecker returns a function that checks whether a frame in a script is resolved.
func newChecker(t *testing.T, s *SourceMaps) func(script, release string, isResolved bool) {
	return func(script, release string, isResolved bool) {
		t.Helper()
		want := Frame{Function: "a", Filename: script, Line: 1}
		stack := []Frame{want}
		s.ResolveStacks(t.Context(), release, [][]Frame{stack})
		if isResolved {
			want = Frame{Function: "pay", Filename: "webpack:///cart.ts", Line: 2}
		}
		if stack[0] != want {
			t.Errorf("got %+v; want %+v", stack[0], want)
		}
	}
}

func TestDownloadsStayWithinOriginsAndLimits(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Error("another origin has got ", r.URL) }))
	defer other.Close()
	const script = "a()\n//# sourceMappingURL="
	files := map[string]string{
		"/a.js": script + "maps/a.js.map\r\n", "/maps/a.js.map": exampleMap, "/other.js": script + other.URL + "/map", "/plain.js": "a()",
		"/inline.js": script + "data:application/json;base64," + base64.StdEncoding.EncodeToString([]byte(exampleMap)),
		"/large.js":  script + "large.map", "/large.map": exampleMap + strings.Repeat(" ", maxFileBytes),
	}
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if files[r.URL.Path] == "" {
			http.Redirect(w, r, other.URL, http.StatusFound)
		}
		_, _ = io.WriteString(w, files[r.URL.Path])
	}))
	f := newChecker(t, newTestStore(SourceMapConfig{Origins: []string{site.URL}, Locations: []SourceMapLocation{{site.URL + "/{{ .Release }}/", "app://"}}}))
	f(site.URL+"/a.js?v=1", "", true)
	f(site.URL+"/inline.js", "", true)
	f("app://a.js", "maps", true)
	f(site.URL+"/plain.js", "", false)
	f(site.URL+"/large.js", "", false)
	f(site.URL+"/other.js", "", false)
	f(site.URL+"/redirect.js", "", false)
	f(other.URL+"/a.js", "", false)
	site.Close()
	f(site.URL+"/a.js?v=1", "", true) // from the cache
}

func TestFilesAreReadOnlyBelowALocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		writeMap := func(name string) {
			if err := os.CopyFS(dir, fstest.MapFS{name: {Data: []byte(exampleMap)}}); err != nil {
				t.Fatal(err)
			}
		}
		writeMap("private.js.map")
		f := newChecker(t, newTestStore(SourceMapConfig{Locations: []SourceMapLocation{{dir + "/maps/{{ .Release }}", "app://"}}, ErrorTTL: time.Hour}))
		f("app://a.js", "v1", false)
		writeMap("maps/v1/a.js.map")
		f("app://a.js", "v1", false)
		time.Sleep(2 * time.Hour)
		f("app://a.js", "v1", true)
		f("app://../../private.js", "v1", false)
		f("app://%2e%2e/%2e%2e/private.js", "v1", false)
		f("app://private.js", "..", false)
		f("app://private.js", "v1/../..", false)
	})
}

func TestOriginsMatchWholeHosts(t *testing.T) {
	f := func(pattern, address string, want bool) {
		t.Helper()
		u, _ := url.Parse(address)
		if err := checkOrigin(u, []string{pattern}); (err == nil) != want {
			t.Errorf("%s for %s: %v", pattern, address, err)
		}
	}
	f("https://example.org", "https://EXAMPLE.org/a.js", true)
	f("https://example.org", "https://example.org.example.com/a.js", false)
	f("https://example.org", "https://example.org@example.com/a.js", false)
	f("https://*.example.org", "https://example.com/.example.org", false)
	f("*.example.org", "http://a.example.org/a.js", true)
	f("http://localhost:*", "http://localhost:3000/a.js", true)
	f("https://example.org/js/", "https://example.org/js/../admin", false)
	f("*", "file:///a.js", false)
}

func FuzzMap(f *testing.F) {
	f.Add([]byte(exampleMap))
	f.Add([]byte(`{"version": 3, "sections": [{"map": null}]}`))
	f.Add([]byte(`{"version": 3, "sources": [], "mappings": "AKCAK"}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		fuzztest.CheckAllocation(t, len(content), func() {
			if consumer, _, err := parseMap(content, "https://example.org/a.js", &memory.Reservation{}); err == nil {
				resolveFrame(consumer, Frame{Line: 1})
			}
		})
	})
}
