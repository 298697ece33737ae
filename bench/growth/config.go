package main

import (
	"encoding/json"
	"fmt"
	"strings"
)

// configFiles maps file names to contents. DIR in the contents is replaced by their directory.
type configFiles map[string]string

// mainFile is the name of the main configuration file.
const mainFile = "main.alloy"

// rareScrapeSettings avoids almost all scrapes, because they are not measured.
const rareScrapeSettings = "scrape_interval = \"24h\"\n\tscrape_timeout = \"10s\""

// manyComponents returns a configuration of n components: pairs of a relabelling
// and a scrape, which all send to one component.
func manyComponents(n int, address string) configFiles {
	var b strings.Builder
	b.WriteString("prometheus.relabel \"all\" {\n\tforward_to = []\n}\n")
	for i := 1; i < n; i += 2 {
		fmt.Fprintf(&b, `discovery.relabel "r%d" {
	targets = [{"__address__" = %q, "host" = "h%d"}]
	rule {
		source_labels = ["host"]
		target_label  = "instance"
	}
}
prometheus.scrape "s%d" {
	targets    = discovery.relabel.r%d.output
	forward_to = [prometheus.relabel.all.receiver]
	%s
}
`, i, address, i, i, i, rareScrapeSettings)
	}
	return configFiles{mainFile: b.String()}
}

// manyTargets returns a configuration with n targets in one file.
func manyTargets(n int, address string) configFiles {
	type group struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	groups := make([]group, n)
	for i := range groups {
		groups[i] = group{[]string{address}, map[string]string{"host": fmt.Sprintf("h%d", i), "env": "prod"}}
	}
	text, err := json.Marshal(groups)
	if err != nil {
		panic("BUG: encode targets: " + err.Error())
	}
	return configFiles{"targets.json": string(text), mainFile: fmt.Sprintf(`discovery.file "all" {
	files = ["DIR/targets.json"]
}
discovery.relabel "all" {
	targets = discovery.file.all.targets
	rule {
		source_labels = ["host"]
		target_label  = "instance"
	}
}
prometheus.scrape "s1" {
	targets    = discovery.relabel.all.output
	forward_to = []
	%s
}
`, rareScrapeSettings)}
}
