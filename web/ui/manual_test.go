package ui

import (
	"html"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	mdhtml "github.com/yuin/goldmark/v2/renderer/html"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/web/manual"
)

// listLinks returns the targets of the links and pictures in an HTML text.
func listLinks(t *testing.T, body string) []*url.URL {
	t.Helper()
	var links []*url.URL
	for _, match := range regexp.MustCompile(`<(?:a href|img src)="([^"]*)"`).FindAllStringSubmatch(body, -1) {
		link, err := url.Parse(html.UnescapeString(match[1]))
		if err != nil {
			t.Fatal(err)
		}
		links = append(links, link)
	}
	return links
}

// cutElement returns the part of a page from an opening tag to the next closing tag.
func cutElement(page, opening, closing string) string {
	_, rest, _ := strings.Cut(page, opening)
	element, _, _ := strings.Cut(rest, closing)
	return element
}

// A manualBrowser requests URLs as a browser does. It caches the responses by path.
type manualBrowser struct {
	ui        *UI
	responses map[string]*httptest.ResponseRecorder
}

func newManualBrowser(t *testing.T, prefix string) manualBrowser {
	return manualBrowser{partsUI(t, prefix), map[string]*httptest.ResponseRecorder{}}
}

func (b manualBrowser) get(path string) *httptest.ResponseRecorder {
	if b.responses[path] == nil {
		b.responses[path] = getPage(b.ui, path)
	}
	return b.responses[path]
}

// canOpen reports whether a URL is served and has its anchor.
func (b manualBrowser) canOpen(link *url.URL) bool {
	response := b.get(link.Path)
	hasAnchor := link.Fragment == "" || strings.Contains(response.Body.String(), ` id="`+link.Fragment+`"`)
	return response.Code == http.StatusOK && hasAnchor
}

func TestLinksOfTheManualLeadToItsHeadings(t *testing.T) {
	browser := newManualBrowser(t, "/tools")
	for _, name := range slices.Concat([]string{"", "reference/"}, docs.ListPages(""), docs.ListPages("reference/")) {
		base := &url.URL{Path: "/tools/docs/" + name}
		if !browser.canOpen(base) {
			t.Errorf("%s is not served", base)
		}

		content := cutElement(browser.get(base.Path).Body.String(), "<main", "</main>")
		for _, link := range listLinks(t, content) {
			if !link.IsAbs() && !browser.canOpen(base.ResolveReference(link)) {
				t.Errorf("%s links to %s", base, link)
			}
		}
	}
}

// The served manual turns a link to a missing file into text, so this test reads the files.
func TestLinksOfTheRepositoryLeadToFilesAndHeadings(t *testing.T) {
	repository := os.DirFS("../..")
	files := []string{"README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md", "CHANGELOG.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		matches, _ := fs.Glob(repository, pattern)
		files = append(files, matches...)
	}

	markdown := parser.New(parser.WithExtensions(extension.NewTableParser()))
	renderer := mdhtml.New(mdhtml.WithExtensions(extension.NewTableHTMLRenderer()))
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}

		var body strings.Builder
		if err := renderer.Render(&body, source, markdown.Parse(source)); err != nil {
			t.Fatal(err)
		}

		for _, link := range listLinks(t, body.String()) {
			if !link.IsAbs() && !isInRepository(repository, file, link) {
				t.Errorf("%s links to %s", file, link)
			}
		}
	}
}

// isInRepository reports whether a link in the file from leads to a file or folder, and to its anchor.
func isInRepository(repository fs.FS, from string, link *url.URL) bool {
	target := from
	if link.Path != "" {
		target = path.Join(path.Dir(from), link.Path)
	}

	info, err := fs.Stat(repository, target)
	if err != nil {
		return false
	}
	if info.IsDir() {
		target = path.Join(target, "README.md")
	}
	if link.Fragment == "" || path.Ext(target) != ".md" {
		return true
	}

	page, _ := manual.Manual{Files: repository}.ReadPage(target)
	section, ok := page.FindSection(link.Fragment)
	isTitle := section.Anchor == ""
	return ok && (isTitle || section.Anchor == link.Fragment)
}

func TestPagesOfReleasedManualAreServed(t *testing.T) {
	released := []string{
		"benchmarks", "clustering", "configuration", "data-flow", "delivery", "dependencies", "development",
		"exporters", "fleet-api", "fleet-cli", "install", "kubernetes", "large-fleets", "limits", "live-debugging",
		"logs", "migrate", "opentelemetry", "operate", "profiles", "reference/README", "remotecfg", "rules",
		"runbooks", "test-changes", "testing", "ui",
	}

	browser := newManualBrowser(t, "")
	for _, name := range released {
		for _, file := range []string{name, name + ".md"} {
			link := &url.URL{Path: "/docs/" + file}
			if location, err := browser.get(link.Path).Result().Location(); err == nil {
				link = location
			}
			if !browser.canOpen(link) {
				t.Errorf("/docs/%s leads to %s, which does not exist; see docs.MovedPages", file, link)
			}
		}

		if _, ok := manual.Embedded().Find(name); !ok {
			t.Errorf("divvy doc %s prints no page; see docs.MovedPages", name)
		}
	}
}

func TestMovedPagesAreRedirected(t *testing.T) {
	mux := http.NewServeMux()
	addManualRoutes(mux, "/tools", manual.Manual{
		Files: fstest.MapFS{"kept.md": {}},
		Moved: map[string]string{"ui": "new", "exporters": "new#exporters", "testing": "README", "kept": "new"},
	})

	f := func(name, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/tools/docs/"+name, nil))
		if got := w.Header().Get("Location"); got != want {
			t.Errorf("%s is redirected to %q; want %q", name, got, want)
		}
	}

	f("ui", "/tools/docs/new")
	f("ui.md", "/tools/docs/new")
	f("exporters", "/tools/docs/new#exporters")
	f("testing", "/tools/docs/")
	f("kept", "")
}

func TestPicturesOfTheManualAreServed(t *testing.T) {
	u := partsUI(t, "/tools")
	pictures, _ := fs.Glob(os.DirFS("../../docs"), "images/*")
	if len(pictures) == 0 {
		t.Fatal("docs/images is empty")
	}

	for _, name := range pictures {
		w := getPage(u, "/tools/docs/"+name)
		if got := w.Header().Get("Content-Type"); w.Code != http.StatusOK || got != "image/png" {
			t.Errorf("%s returned %d and %s", name, w.Code, got)
		}
	}
	if w := getPage(u, "/tools/docs/images/missing.png"); w.Code != http.StatusNotFound {
		t.Errorf("a missing picture returned %d", w.Code)
	}
}

func TestNavigationFollowsTheIndex(t *testing.T) {
	var want []string
	for _, part := range manual.Embedded().ListParts() {
		for _, entry := range part.Entries {
			want = append(want, "/tools/docs/"+entry.URL())
		}
	}

	u := partsUI(t, "/tools")
	page := getPage(u, want[1]).Body.String()
	var got []string
	for _, link := range listLinks(t, cutElement(page, "<section>", "</nav>")) {
		got = append(got, link.String())
	}
	if !slices.Equal(got, want) {
		t.Errorf("the navigation is %v; want %v", got, want)
	}

	for _, link := range []string{
		`rel="prev" href="` + want[0] + `"`,
		`href="` + want[1] + `" aria-current="page"`,
		`rel="next" href="` + want[2] + `"`,
	} {
		if !strings.Contains(page, link) {
			t.Errorf("%s has no link with %s", want[1], link)
		}
	}
}

func TestManualIsSearchedByAForm(t *testing.T) {
	u := partsUI(t, "/tools")
	f := func(query string, parts ...string) {
		t.Helper()
		page := getPage(u, "/tools/docs/?q="+url.QueryEscape(query)).Body.String()
		for _, part := range parts {
			if !strings.Contains(page, part) {
				t.Errorf("the results for %q lack %s:\n%s", query, part, cutElement(page, "<main", "</article>"))
			}
		}
	}

	f("", `<form id="manual-search" role="search" action="/tools/docs/">`, `<h1 id=`)
	f("stage.regex", `<ol class="list">`+"\n"+`<li><a href="/tools/docs/reference/loki.process#stageregex">loki.process › stage.regex</a>`)
	f("LABELS_FROM_GROUPS", "<mark>labels_from_groups</mark>")
	f("(?P<level>", "<mark>P&lt;level&gt;</mark>")
	f(`"><b>bold`, `value="&#34;&gt;&lt;b&gt;bold"`, "No section contains “&#34;&gt;&lt;b&gt;bold”")
	f("the", "These are the best 50;")
}
