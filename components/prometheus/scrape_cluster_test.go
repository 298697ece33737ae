package prometheus

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/componenttest"
)

// Without clustering, a component scrapes all of its targets on every node.
func TestOnlyClusteredScrapesShare(t *testing.T) {
	e, _, _ := componenttest.NewEnv(t)
	start := time.Unix(1_000_000, 0)
	e.View = cell.New(owner.NewView(owner.Member{Name: e.Self, From: start}, owner.Member{Name: "other", From: start}))
	f := func(body string, shared bool) {
		t.Helper()
		var a scrapeArgs
		if err := componenttest.Evaluate(t, "targets = []\nforward_to = []\n"+body, &a, nil); err != nil {
			t.Fatal(err)
		}
		view, mine := a.buildConfig(e).View.Load(), 0
		for key := range owner.Key(1000) {
			if m, ok := view.Owner(key*0x9E3779B97F4A7C15, start); ok && m.Name == e.Self {
				mine++
			}
		}
		if shared != (mine < 1000) || mine == 0 {
			t.Errorf("%q: serves %d of 1000 targets", body, mine)
		}
	}
	f("", false)
	f("clustering {\nenabled = false\n}", false)
	f("clustering {\nenabled = true\n}", true)
}

// A node does not take part before it has discovered the targets to share. Components without
// clustering do not delay it.
func TestScrapeIsPrimedByItsFirstTargets(t *testing.T) {
	f := func(clustering string, targets string, want bool) {
		t.Helper()
		e, _, _ := componenttest.NewEnv(t)
		e.View = cell.New(owner.Alone(e.Self))
		decode := func(targets string) (a scrapeArgs) {
			t.Helper()
			if err := componenttest.Evaluate(t, "targets = "+targets+"\nforward_to = []\n"+clustering, &a, nil); err != nil {
				t.Fatal(err)
			}
			return a
		}
		instance, err := newScrape(e, decode(targets))
		if err != nil {
			t.Fatal(err)
		}
		c := instance.(*prometheusScrape)
		if got := c.Primed(); got != want {
			t.Errorf("%q with %s: primed is %t", clustering, targets, got)
		}
		for _, next := range []string{`[{"__address__" = "a:1"}]`, `[]`} {
			if err := c.Update(decode(next)); err != nil {
				t.Fatal(err)
			}
			if want := next != `[]` || !strings.Contains(clustering, "true"); c.Primed() != want {
				t.Errorf("%q: after a change to %s, primed is %t", clustering, next, !want)
			}
		}
	}
	const on = "clustering {\nenabled = true\n}"
	f("", `[]`, true)
	f("clustering {\nenabled = false\n}", `[]`, true)
	f(on, `[]`, false)
	f(on, `[{"__address__" = "a:1"}]`, true)
}

// The component's page names the owner of each target, because a node has no results for its peers'
// scrapes.
func TestDebugInfoNamesTheOwner(t *testing.T) {
	f := func(clustering string, want ...string) {
		t.Helper()
		e, _, _ := componenttest.NewEnv(t)
		e.View = cell.New(owner.NewView(owner.Member{Name: "other", From: time.Unix(1_000_000, 0)}))
		var a scrapeArgs
		if err := componenttest.Evaluate(t, "targets = [{\"__address__\" = \"a:1\"}]\nforward_to = []\n"+clustering, &a, nil); err != nil {
			t.Fatal(err)
		}
		c, err := newScrape(e, a)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, target := range c.(*prometheusScrape).DebugInfo().(scrapeDebug).Targets {
			got = append(got, target.ScrapedBy)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: scraped by %q; want %q", clustering, got, want)
		}
	}
	f("", "")
	f("clustering {\nenabled = true\n}", "other")
}

// A host exporter is scraped by its own node, regardless of the owner of its key. A database
// exporter is shared.
func TestExportersOfThisHostAreNotShared(t *testing.T) {
	e, _, _ := componenttest.NewEnv(t)
	e.View = cell.New(owner.NewView(owner.Member{Name: "other", From: time.Unix(1_000_000, 0)}))
	var a scrapeArgs
	if err := componenttest.Evaluate(t, `
		targets = [
			{"__address__" = "divvy.internal:12345", "__meta_component_name" = "prometheus.exporter.unix", instance = "here"},
			{"__address__" = "divvy.internal:12345", "__meta_component_name" = "prometheus.exporter.postgres", instance = "db"},
		]
		forward_to = []
		clustering {
			enabled = true
		}`, &a, nil); err != nil {
		t.Fatal(err)
	}
	instance, err := newScrape(e, a)
	if err != nil {
		t.Fatal(err)
	}
	c := instance.(*prometheusScrape)
	for _, target := range c.Targets() {
		host := target.Labels.Get("instance") == "here"
		if target.Clustered == host {
			t.Errorf("%s: shared %t", target.Labels, target.Clustered)
		}
	}
	if targetSummary := c.TargetSummary(); targetSummary.Count != 1 {
		t.Errorf("nodes share %d targets; want 1", targetSummary.Count)
	}
}
