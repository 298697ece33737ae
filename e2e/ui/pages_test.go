package ui

import (
	"encoding/json"
	"strings"
	"testing"
)

// A route is a page, and a text that shows that it has loaded.
type route struct{ name, path, text string }

// routes lists every kind of page. TARGET stands for the query of a target.
var routes = []route{
	{"overview", "/", "Delivered"},
	{"components", "/components", "discovery.relabel.shops"},
	{"component", "/component/prometheus.remote_write.store", "password"},
	{"component-module", "/component/till.first", "Components inside"},
	{"component-inside", "/component/till.first/prometheus.relabel.article", "source_labels"},
	{"component-scrape", "/component/prometheus.scrape.shops", "scrape_interval"},
	{"graph", "/graph", "As a list"},
	{"graph-module", "/graph/till.first", "As a list"},
	{"debug", "/debug/prometheus.scrape.shops", "Live debugging"},
	{"clustering", "/clustering", "serving"},
	{"targets", "/targets", "shop-0001"},
	{"target", "/target?TARGET", "instance"},
	{"dropped", "/dropped", "dropped by rule 1 of discovery.relabel.shops"},
	{"delivery", "/delivery", "store"},
	{"logs", "/logs", "No component reads or sends logs"},
	{"relabel", "/relabel?of=discovery.relabel.shops&from=prometheus.scrape.shops&labels=up%7Bshop%3D%22s1%22%2Carticle%3D%22a2%22%7D", "Arrives at"},
	{"targets-search", "/targets?q=shop%3Ds6", "dropped by rule 1"},
	{"volume", "/volume", "Labels with most values"},
	{"volume-rules", "/volume?rules=true", "Aggregation rules for the largest metrics"},
	{"why", "/why?q=up", "sent without a known error"},
	{"manual", "/docs/reference/prometheus.scrape", "series_limit"},
	{"manual-search", "/docs/?q=series_limit", "prometheus.scrape › Arguments"},
	{"lost", "/nowhere", "There is no page"},
}

// All pages of a cluster load without errors, are accessible, fit a phone screen, and contain no
// secret.
func TestEachPageLoadsAndIsAccessible(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, 60)
	fx.startNodes("a", "b", "c")
	for _, r := range routes {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			p := openTab(t, phoneMode)
			if r.name == "lost" {
				p.expectError("404")
			}

			p.openURL(fx.nodes["a"].url(strings.Replace(r.path, "TARGET", fx.fetchTargetQuery(), 1)))
			p.awaitText(r.text)
			if r.name == "debug" {
				p.pauseStream()
			}
			p.checkInAllModes(r.name)
		})
	}
}

// pauseStream pauses live debugging after its first items, because each item slows the checks down.
func (p *tab) pauseStream() {
	p.t.Helper()
	p.waitUntil("items arrive", `document.querySelector("#stream pre") !== null`)
	p.eval[bool](`document.querySelector('[data-do="pause"]').click(); true`)
}

// fetchTargetQuery returns the query string for the page of an arbitrary target.
func (fx *fixture) fetchTargetQuery() string {
	var page struct {
		Targets []struct{ Component, Key string }
	}
	if err := json.Unmarshal([]byte(fx.nodes["a"].get("/api/v0/fleet/targets?limit=1")), &page); err != nil || len(page.Targets) == 0 {
		fx.t.Fatalf("list targets: %v, %d of them", err, len(page.Targets))
	}
	return "component=" + page.Targets[0].Component + "&key=" + page.Targets[0].Key
}
