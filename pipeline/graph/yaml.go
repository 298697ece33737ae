package graph

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
)

// yamlFormats are configurations that people have when they come, each with a key
// at the top level that no other has, and its name for alloy convert.
var yamlFormats = []struct{ key, what, name string }{
	{"exporters", "a configuration of the OpenTelemetry Collector", "otelcol"},
	{"positions", "a configuration of Promtail", "promtail"},
	{"clients", "a configuration of Promtail", "promtail"},
	{"metrics", "a configuration of Grafana Agent", "static"},
	{"integrations", "a configuration of Grafana Agent", "static"},
	{"scrape_configs", "a Prometheus configuration", "prometheus"},
	{"remote_write", "a Prometheus configuration", "prometheus"},
	{"rule_files", "a Prometheus configuration", "prometheus"},
	{"global", "a Prometheus configuration", "prometheus"},
}

var (
	// yamlStart is a text that begins like YAML: after comments, a key.
	yamlStart = regexp.MustCompile(`\A\x{FEFF}?(?:[ \t]*(?:#[^\n]*)?\r?\n|---[^\n]*\n)*(["']?[A-Za-z_][\w.-]*["']?:(?:[ \t\r][^\n]*)?)(?:\n|\z)`)
	yamlKeys  = regexp.MustCompile(`(?m)^(\w+):`)
)

// diagnoseYAML returns what is wrong with a file that is YAML, or nil if source is none.
// What the parser would say about it helps nobody.
func diagnoseYAML(name string, source []byte) diag.Diagnostics {
	found := yamlStart.FindSubmatchIndex(source)
	if found == nil {
		return nil
	}
	var keys []string
	for _, key := range yamlKeys.FindAllSubmatch(source, -1) {
		keys = append(keys, string(key[1]))
	}
	message := "this is YAML; divvy reads configurations in the language of Alloy"
	for _, f := range yamlFormats {
		if slices.Contains(keys, f.key) {
			tool := "alloy"
			if f.name == "prometheus" || f.name == "promtail" {
				tool = "divvy"
			}
			message = fmt.Sprintf("this is %s, in YAML; convert it first: %s convert --source-format=%s --output=config.alloy %s",
				f.what, tool, f.name, name)
			break
		}
	}
	from, to := positionIn(name, source, found[2]), positionIn(name, source, max(found[2], found[3]-1))
	return diag.Diagnostics{{Severity: diag.SeverityLevelError, StartPos: from, EndPos: to, Message: message}}
}
