package manual

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/divvy-collector/divvy/docs"
)

// newTestManual returns a manual of the given pages, in which ´ stands for a backquote.
func newTestManual(pages map[string]string) Manual {
	files := fstest.MapFS{"images/ring.png": {}}
	for name, text := range pages {
		files[name+".md"] = &fstest.MapFile{Data: []byte(strings.ReplaceAll(text, "´", "`"))}
	}

	moved := map[string]string{"peers": "clustering", "security": "clustering#trust", "testing": "README", "runbooks": "README"}
	return Manual{Files: files, Moved: moved}
}

func newSampleManual() Manual {
	return newTestManual(map[string]string{
		"README": "# Manual\n\n- [Ignored](functions.md)\n\n## Run\n\n- [Clusters](clustering.md): see [also](runbooks.md)\n" +
			"- no link\n\n## Look up\n\n- [The ´reference´](reference/)\n- [Outside](../SECURITY.md)\n",
		"clustering": "# Clustering\n\nNodes share targets.\n\n## Trust\n\n´´´sh\n# not a heading\n´´´\n\n### TLS\n\nUse certificates.\n\n" +
			"### Shared secret\n\nUse a file.\n\n## Limits\n\nOne.\n\n## Limits\n\nTwo.\n",
		"command-line":     "# Command line\n\n## divvy fleet\n\n## divvy fleet status\n\n## divvy clustering\n",
		"functions":        "# Functions\n\n## System\n\n### ´sys.env´\n\nReads a variable.\n\n### ´coalesce´\n",
		"runbooks":         "# Runbooks\n\n## DivvyDataDropped\n\nData is lost.\n\n## Limits\n",
		"reference/README": "# Reference\n",
		"reference/loki.process": "# loki.process\n\n## Arguments\n\n### ´stage.regex´\n\n#### Example\n\n### ´stage.metrics´\n\n" +
			"### ´stage.metrics > metric.counter´\n\n### ´stage.match´\n\n## Exports\n",
		"reference/prometheus.scrape": "# prometheus.scrape\n\n### ´clustering´\n\n### ´client > tls´\n\n### ´coalesce´\n\n## Exports\n",
	})
}

func TestTopicsSelectPagesAndSections(t *testing.T) {
	m := newSampleManual()
	f := func(topic, want string) {
		t.Helper()
		got := "nothing"
		if section, ok := m.Find(topic); ok {
			got = section.URL()
		}
		if got != want {
			t.Errorf("%q selects %q; want %q", topic, got, want)
		}
	}

	f("", "")
	f("clustering", "clustering")
	f("docs/clustering.md", "clustering")
	f("/docs/clustering#tls", "clustering#tls")
	f("clustering#limits-1", "clustering#limits-1")
	f("clustering#missing", "nothing")
	f("clustering Shared secret", "clustering#shared-secret")
	f("shared secret", "clustering#shared-secret")
	f("limits", "nothing")
	f("reference", "reference/")
	f("CLUSTERING.md", "clustering")
	f("../clustering", "nothing")
	f(".", "nothing")

	f("peers", "clustering")
	f("peers#tls", "clustering#tls")
	f("security", "clustering#trust")
	f("testing", "")
	f("runbooks", "runbooks")

	f("divvydatadropped", "runbooks#divvydatadropped")
	f("sys.env", "functions#sysenv")
	f("coalesce", "functions#coalesce")
	f("fleet status", "command-line#divvy-fleet-status")
	f("divvy fleet", "command-line#divvy-fleet")
	f("stage.regex", "reference/loki.process#stageregex")
	f("loki.process.stage.regex", "reference/loki.process#stageregex")
	f("stage.metrics.metric.counter", "reference/loki.process#stagemetrics--metriccounter")
	f("stage.regx", "nothing")

	f("prometheus.scrape.clustering", "reference/prometheus.scrape#clustering")
	f("prometheus.scrape.client.tls", "reference/prometheus.scrape#client--tls")
	f("prometheus.scrape.client.missing", "nothing")
	f("prometheus.scrape.Exports", "reference/prometheus.scrape")
	f("shop.first/prometheus.scrape.default", "reference/prometheus.scrape")
	f("prometheus.scrape.default is slow", "nothing")
}

func TestSectionsIncludeTheirSubsections(t *testing.T) {
	m := newSampleManual()
	f := func(topic, want string) {
		t.Helper()
		if section, _ := m.Find(topic); section.Markdown != want {
			t.Errorf("%s is %q; want %q", topic, section.Markdown, want)
		}
	}

	f("clustering#tls", "### TLS\n\nUse certificates.\n\n")
	f("clustering#trust", "## Trust\n\n```sh\n# not a heading\n```\n\n### TLS\n\nUse certificates.\n\n### Shared secret\n\nUse a file.\n\n")
	f("clustering#limits-1", "## Limits\n\nTwo.\n")
	f("stage.regex", "### `stage.regex`\n\n#### Example\n\n")
	f("stage.metrics", "### `stage.metrics`\n\n### `stage.metrics > metric.counter`\n\n")
	f("runbooks", "# Runbooks\n\n## DivvyDataDropped\n\nData is lost.\n\n## Limits\n")
}

func TestTopicsIncludeStagesAndFunctions(t *testing.T) {
	want := []string{
		"DivvyDataDropped", "clustering", "coalesce", "command-line", "command-line#divvy-clustering", "fleet", "fleet status",
		"functions", "loki.process", "prometheus.scrape", "runbooks", "stage.match", "stage.metrics", "stage.regex", "sys.env",
	}
	if got := newSampleManual().ListTopics(); !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestEachSectionIsFoundByItsTopic(t *testing.T) {
	for _, m := range []Manual{newSampleManual(), Embedded()} {
		for _, section := range m.ListSections() {
			topic := m.Topic(section)
			if found, _ := m.Find(topic); found.Location != section.Location {
				t.Errorf("%q selects %q; want %q", topic, found.URL(), section.URL())
			}
		}
	}
}

func TestPartsFollowTheIndex(t *testing.T) {
	got := fmt.Sprint(newSampleManual().ListParts())
	want := "[{Run [{{clustering } Clusters}]} {Look up [{{reference/README } The reference}]}]"
	if got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	isListed := map[string]bool{IndexPage: true}
	for _, part := range Embedded().ListParts() {
		for _, entry := range part.Entries {
			isListed[entry.Page] = true
		}
	}

	for _, name := range append(docs.ListPages(""), referenceFolder+IndexPage) {
		if !isListed[name] {
			t.Errorf("no list item in docs/README.md begins with a link to %s.md", name)
		}
	}
}

func TestHTMLRefersOnlyToTheManualAndOtherSites(t *testing.T) {
	f := func(markdown, want string) {
		t.Helper()
		m := newTestManual(map[string]string{"README": "", "guide": "", "reference/page": markdown})
		page, _ := m.ReadPage("reference/page")
		if got, err := m.RenderHTML(page); err != nil || got != want+"\n" {
			t.Errorf("%q gives %q and %v; want %q", markdown, got, err, want)
		}
	}

	f("[a](../guide.md#b) [c](#d) [e](../)", `<p><a href="../guide.md#b">a</a> <a href="#d">c</a> <a href="../">e</a></p>`)
	f("[a](https://example.org/)", `<p><a href="https://example.org/">a</a></p>`)
	f("[*a*](../../SECURITY.md)", "<p><em>a</em> (SECURITY.md in the repository)</p>")
	f("[b](../dev/testing.md#c)", "<p>b (docs/dev/testing.md#c in the repository)</p>")
	f("[README.md](../../README.md)", "<p>README.md</p>")
	f("![a ring](../images/ring.png)", `<p><img src="../images/ring.png" alt="a ring"></p>`)
	f("![a](../images/missing.png) ![b](https://example.org/b.png)", "<p>a b</p>")
	f("a<br>b", "<p>a<br>\nb</p>")
	f("## ´a.b´ c\n## a.b c", `<h2 id="ab-c"><code>a.b</code> c</h2>`+"\n"+`<h2 id="ab-c-1">a.b c</h2>`)
}
