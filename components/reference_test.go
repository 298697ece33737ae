package components

import (
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/testkit/reference"
)

var update = flag.Bool("update", false, "rewrite docs/reference")

// sharedPages lists the argument types that have their own reference page.
var sharedPages = map[reflect.Type]string{
	reflect.TypeFor[args.HTTPClient]():        "http-client",
	reflect.TypeFor[args.TLS]():               "tls-config",
	reflect.TypeFor[args.Rule]():              "rule",
	reflect.TypeFor[adapter.ServerHTTP]():     "http-server",
	reflect.TypeFor[adapter.ServerGRPC]():     "grpc-server",
	reflect.TypeFor[kubernetes.Client]():      "kubernetes-client",
	reflect.TypeFor[kubernetes.Selector]():    "kubernetes-selector",
	reflect.TypeFor[kubernetes.ScrapeClass](): "scrape-class",
	reflect.TypeFor[struct {
		F0 *bool `alloy:"enabled,attr,optional"`
	}](): "switch", // as otelcol derives it
}

// derivedDefaults returns the defaults of an otelcol component type, from the table that its tests
// verify.
func derivedDefaults(t *testing.T, kind string) map[string]string {
	defaults := map[string]string{}
	for line := range strings.Lines(readOptionalFile(t, "otelcol/testdata/arguments.tsv")) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if f[0] == kind && !slices.Contains([]string{`""`, "[]", "{}"}, f[5]) {
			defaults[reference.Argument{Parent: f[1], Name: f[2]}.Path()] = f[5]
		}
	}
	return defaults
}

// The reference has a page for every component type, with the type, default and description of each
// argument. Its index and its list of arguments without effect agree with these pages.
func TestReferenceIsComplete(t *testing.T) {
	var pages []reference.Page
	for _, kind := range All() {
		pages = append(pages, reference.Page{Name: kind.Name, Arguments: kind.Arguments(), Exports: kind.Exports, Defaults: derivedDefaults(t, kind.Name)})
	}
	first := len(pages)
	for fields, name := range sharedPages {
		pages = append(pages, reference.Page{Name: name, Arguments: fields})
	}
	slices.SortFunc(pages[first:], func(a, b reference.Page) int { return strings.Compare(a.Name, b.Name) })

	known := map[string]bool{"README.md": true, "no-effect.md": true}
	var list reference.Index
	var noEffect reference.NoEffectList
	for _, p := range pages {
		path := filepath.Join("../docs/reference", p.Name+".md")
		known[filepath.Base(path)] = true
		text, missing := p.Update(readOptionalFile(t, path), sharedPages)
		checkGoldenFile(t, path, text)
		list.Add(p.Name, text)
		for _, name := range missing {
			t.Errorf("%s has no description of %s", path, name)
		}
		if err := noEffect.Add(p.Name, text); err != nil {
			t.Error(err)
		}
	}

	const noEffectPath = "../docs/reference/no-effect.md"
	checkGoldenFile(t, noEffectPath, noEffect.Update(readOptionalFile(t, noEffectPath)))
	checkGoldenFile(t, "../docs/reference/README.md", list.String())

	files, err := os.ReadDir("../docs/reference")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !known[f.Name()] {
			t.Errorf("docs/reference/%s describes no existing component; remove it", f.Name())
		}
	}
}

// checkGoldenFile compares a file with want. With -update it rewrites the file first.
func checkGoldenFile(t *testing.T, path, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(want, readOptionalFile(t, path)); diff != "" {
		t.Errorf("%s is not up to date; run make update: %s", path, diff)
	}
}

// readOptionalFile returns the content of a file, or "" if it does not exist.
func readOptionalFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	return string(text)
}
