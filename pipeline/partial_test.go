package pipeline

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/pipeline/component"
)

type clusteringBlock struct {
	Enabled bool `alloy:"enabled,attr"`
}

type discoverArguments struct {
	Every      time.Duration   `alloy:"every,attr,optional"`
	Clustering clusteringBlock `alloy:"clustering,block,optional"`
}

func (a discoverArguments) SharesDiscovery() bool { return a.Clustering.Enabled }

type targetList struct {
	Targets []string `alloy:"targets,attr"`
}

type mapArguments struct {
	Targets []string `alloy:"targets,attr"`
}

func (mapArguments) MappedExport() string { return "output" }

type mapExports struct {
	Output []string `alloy:"output,attr"`
	Rules  []string `alloy:"rules,attr"`
}

type scrapeArguments struct {
	Targets    []string        `alloy:"targets,attr"`
	Others     []string        `alloy:"others,attr,optional"`
	Every      time.Duration   `alloy:"every,attr,optional"`
	Clustering clusteringBlock `alloy:"clustering,block,optional"`
}

func (a scrapeArguments) SharesTargets() bool { return a.Clustering.Enabled }

// An unprimedScraper never reports that it is primed.
type unprimedScraper struct{ fakeInstance[scrapeArguments] }

func (*unprimedScraper) Primed() bool { return false }

// partialKinds returns a kind for each interface in component/partial.go, and one without any.
// The export of test.discover never changes, so only the pipeline can propagate a change of sharing.
func partialKinds(rec *recorder) []component.Kind {
	silent := newRecorder()
	return []component.Kind{
		component.Of[discoverArguments, targetList]("test.discover",
			func(env component.Env, args discoverArguments) (component.Instance[discoverArguments], error) {
				env.Export(targetList{[]string{"a"}})
				return &fakeInstance[discoverArguments]{rec: rec, env: env, args: args, check: acceptAll[discoverArguments]}, nil
			}),
		newTestKind[mapArguments, mapExports](silent, "test.map", func(a mapArguments) any { return mapExports{Output: a.Targets} }, acceptAll[mapArguments]),
		newTestKind[targetList, component.None](silent, "test.match", nil, acceptAll[targetList]),
		component.Of[scrapeArguments, component.None]("test.scrape",
			func(env component.Env, args scrapeArguments) (component.Instance[scrapeArguments], error) {
				return &unprimedScraper{fakeInstance[scrapeArguments]{rec: rec, env: env, args: args, check: acceptAll[scrapeArguments]}}, nil
			}),
	}
}

// describeSharing prints SharesDiscovery and the components for which HasPartialTargets is true.
func describeSharing(p *Pipeline) string {
	var ids []string
	for _, c := range p.Components() {
		if p.HasPartialTargets(c.ID) {
			ids = append(ids, c.ID)
		}
	}
	return fmt.Sprintf("shares discovery: %t; partial targets: [%s]\n", p.SharesDiscovery(), strings.Join(ids, " "))
}

const switchedDiscovery = `
	test.late "on" { value = "" }
	test.discover "pods" {
		clustering { enabled = test.late.on.value == "yes" }
	}
	test.scrape "pods" {
		targets = test.discover.pods.targets
		clustering { enabled = true }
	}
	test.scrape "static" {
		targets = ["b"]
		clustering { enabled = true }
	}
	`

func TestSharingFollowsExportsAndReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		f := func(p *Pipeline, want bool) {
			t.Helper()
			synctest.Wait()
			if shares, partial := p.SharesDiscovery(), p.HasPartialTargets("test.scrape.pods"); shares != want || partial != want {
				t.Errorf("SharesDiscovery = %t, HasPartialTargets = %t, want %t", shares, partial, want)
			}
			for _, id := range []string{"test.scrape.static", "test.discover.pods", "test.scrape.missing"} {
				if p.HasPartialTargets(id) {
					t.Errorf("%s has partial targets", id)
				}
			}
		}
		f(New(newTestConfig(rec, nil)), false)
		p, stop := startPipeline(t, newTestConfig(rec, nil), switchedDiscovery)
		f(p, false)
		for _, value := range []string{"yes", "no", "yes"} {
			rec.exportFuncs["test.late.on"](textValue{value})
			f(p, value == "yes")
		}
		for _, config := range []string{switchedDiscovery, ""} {
			if err := p.Load(mainSource(config)); err != nil {
				t.Fatal(err)
			}
			f(p, config != "")
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

func TestComponentWithPartialTargetsIsPrimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rec := newRecorder()
		p, stop := startPipeline(t, newTestConfig(rec, nil), switchedDiscovery)
		f := func(value string, wantPrimed bool, wantUnprimed ...string) {
			t.Helper()
			rec.exportFuncs["test.late.on"](textValue{value})
			synctest.Wait()
			if got := p.Primed("test.scrape.pods"); got != wantPrimed {
				t.Errorf("Primed = %t, want %t", got, wantPrimed)
			}
			if diff := cmp.Diff(wantUnprimed, p.Unprimed()); diff != "" {
				t.Errorf("unprimed (-want +got):\n%s", diff)
			}
		}
		f("yes", true, "test.scrape.static")
		f("no", false, "test.scrape.pods", "test.scrape.static")
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}
