package main

import (
	"fmt"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A rule is a relabelling rule that every collector supports. Empty fields have their defaults.
type rule struct {
	Action      string
	Source      []string
	Regex       string
	Target      string
	Replacement string
}

// relabelRules returns ten rules that are typical of production configurations. They drop eight of
// the testbed's 28 series, and rename or label the rest. The last rule matches no series in any
// variant; it exists to be changed by a reload.
func relabelRules(variant int) []rule {
	return []rule{
		{Action: "drop", Source: []string{"__name__", "code"}, Regex: `app_http_requests_.*_total;404`},
		{Action: "drop", Source: []string{"device"}, Regex: `nvme[34]n1`},
		{Action: "drop", Source: []string{"__name__", "le"}, Regex: `app_request_duration_.*_bucket;(0\.005|0\.025|0\.1|0\.5)`},
		{Action: "replace", Source: []string{"route"}, Regex: `/api/v1/([a-z]+)/.*`, Target: "resource", Replacement: "$1"},
		{Action: "replace", Source: []string{"pod"}, Regex: `web-([0-9a-f]+)-(t[0-9]+)`, Target: "replica", Replacement: "$2"},
		{Action: "labeldrop", Regex: `pool`},
		{Action: "replace", Target: "environment", Replacement: "production"},
		{Action: "replace", Source: []string{"__name__"}, Regex: `node_(.*)`, Target: "__name__", Replacement: "host_$1"},
		{Action: "labelmap", Regex: `(method)`, Replacement: "http_$1"},
		{Action: "drop", Source: []string{"__name__"}, Regex: fmt.Sprintf(`canary_%d_.*`, variant)},
	}
}

func (r rule) toPrometheus() *relabel.Config {
	c := relabel.DefaultRelabelConfig
	c.Action, c.TargetLabel = relabel.Action(r.Action), r.Target
	c.NameValidationScheme = model.UTF8Validation
	for _, name := range r.Source {
		c.SourceLabels = append(c.SourceLabels, model.LabelName(name))
	}
	if r.Regex != "" {
		c.Regex = relabel.MustNewRegexp(r.Regex)
	}
	if r.Replacement != "" {
		c.Replacement = r.Replacement
	}
	return &c
}

// countKeptSamples returns how many samples of a testbed target with that many series pass the
// rules, using Prometheus' own relabelling. The result is the same for all targets.
func countKeptSamples(series int) (n int) {
	fleet := testbed.NewFleet(testbed.FleetConfig{Series: series - 1})
	var rules []*relabel.Config
	for _, r := range relabelRules(0) {
		rules = append(rules, r.toPrometheus())
	}
	p := textparse.NewPromParser(fleet.Exposition(0, 1), labels.NewSymbolTable(), false)
	for {
		entry, err := p.Next()
		if err != nil {
			return n
		}
		if entry != textparse.EntrySeries {
			continue
		}
		var lset labels.Labels
		p.Labels(&lset)
		if relabel.ProcessBuilder(labels.NewBuilder(lset), rules...) {
			n++
		}
	}
}

// prometheusRules formats the rules for metric_relabel_configs.
func prometheusRules(rules []rule) string {
	var b strings.Builder
	for _, r := range rules {
		fmt.Fprintf(&b, "      - action: %s\n", r.Action)
		if r.Source != nil {
			fmt.Fprintf(&b, "        source_labels: [%s]\n", strings.Join(r.Source, ", "))
		}
		write := func(name, value string) {
			if value != "" {
				fmt.Fprintf(&b, "        %s: '%s'\n", name, value)
			}
		}
		write("regex", r.Regex)
		write("target_label", r.Target)
		write("replacement", r.Replacement)
	}
	return b.String()
}

// alloyRules formats the rules for prometheus.relabel.
func alloyRules(rules []rule) string {
	var b strings.Builder
	for _, r := range rules {
		fmt.Fprintf(&b, "  rule {\n    action = %q\n", r.Action)
		if r.Source != nil {
			fmt.Fprintf(&b, "    source_labels = [\"%s\"]\n", strings.Join(r.Source, `", "`))
		}
		write := func(name, value string) {
			if value != "" {
				fmt.Fprintf(&b, "    %s = %q\n", name, value)
			}
		}
		write("regex", r.Regex)
		write("target_label", r.Target)
		write("replacement", r.Replacement)
		b.WriteString("  }\n")
	}
	return b.String()
}
