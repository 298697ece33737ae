package convert_test

import (
	"cmp"
	"maps"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/convert"
)

// Each setting of Promtail in the list is set to a value, to null and to an empty value. The result
// is valid and has the effective value of the list, or a note names the setting.
func TestEveryPromtailSettingIsConvertedOrReported(t *testing.T) {
	list, err := os.ReadFile("testdata/promtail-settings.list")
	if err != nil {
		t.Fatal(err)
	}
	const client, job = "clients: [{url: 'http://l/'}]\n", "scrape_configs: [{job_name: a, static_configs: [{labels: {__path__: /a}}]"
	templates := map[string]string{
		"root": client + job + "}]\n%", "client": "clients: [%]", "job": client + "scrape_configs: [{job_name: a, %}]",
		"files": client + job + ", %}]", "stage": client + job + ", pipeline_stages: [{%}]}]",
	}
	var s section
	for line := range strings.Lines(string(list)) {
		columns := strings.Split(strings.TrimSpace(line), " | ")
		switch {
		case len(columns) == 1:
		case strings.HasPrefix(line, "= "):
			place, part, _ := strings.Cut(columns[0][2:], " ")
			kind, prefix, _ := strings.Cut(columns[1], " ")
			s = section{template: strings.Replace(templates[place], "%", part, 1), kind: kind, prefix: prefix, required: strings.Join(columns[2:], "")}
		case !strings.HasPrefix(line, "#"):
			name, argument, _ := strings.Cut(columns[0], " ")
			for _, c := range columns[1:] {
				value, want, _ := strings.Cut(c, " => ")
				checkPromtailSetting(t, s, [2]string{name, cmp.Or(argument, name)}, [2]string{value, cmp.Or(want, value)})
			}
		}
	}
}

// checkPromtailSetting checks one value. names holds the setting and its argument, and values the
// value in the source and the effective one.
func checkPromtailSetting(t *testing.T, s section, names, values [2]string) {
	settings := parseSettings(s.required)
	maps.Copy(settings, parseSettings(names[0]+": "+values[0]))
	shown := formatSettings(t, settings)
	r, err := convert.Promtail(convert.Source{Text: []byte(strings.Replace(s.template, "@", shown, 1))}, listKinds())
	if err != nil {
		t.Fatalf("%s: %v", shown, err)
	}
	got, err := decodeResult(r, s.kind)
	have := cmp.Or(got[joinPath(s.prefix, names[1])], "zero")
	switch {
	case err != nil:
		t.Errorf("%s %s: %s: invalid result: %v", s.kind, s.prefix, shown, err)
	case values[1] == "note" && !isReported(r, names[0]):
		t.Errorf("%s %s: %s: no note names %s: %v", s.kind, s.prefix, shown, names[0], r.Notes)
	case values[1] != "note" && have != values[1]:
		t.Errorf("%s %s: %s: %s is %q, want %q", s.kind, s.prefix, shown, names[1], have, values[1])
	}
}

// formatSettings returns settings as a YAML mapping on one line.
func formatSettings(t *testing.T, settings map[string]any) string {
	var node yaml.Node
	if err := node.Encode(settings); err != nil {
		t.Fatal(err)
	}
	node.Style = yaml.FlowStyle
	text, err := yaml.Marshal(&node)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

func TestPromtailJobWithSeveralSourcesIsReported(t *testing.T) {
	const files = "static_configs: [{labels: {__path__: /a}}]\n  "
	checkParts(t, promtailHead+"journal: {}\n  "+files, "loki.source.journal", "loki.source.file", "journal is read here, but Promtail reads only static_configs")
	checkParts(t, promtailHead+"docker_sd_configs: [{host: 'tcp://d:1'}]\n  syslog: {listen_address: '127.0.0.1:1'}", "docker_sd_configs is read here, but Promtail reads only syslog")
	checkParts(t, promtailHead+files+"file_sd_configs: [{files: [/a.json]}, {files: [/b.json]}]", "discovery.file.a.targets, discovery.file.a_2.targets)", "!reads only")
	checkParts(t, promtailHead+"journal: {}\n  static_configs: []\n  docker_sd_configs: []", "!reads only")
}

func TestEmptyPromtailSectionIsNotReported(t *testing.T) {
	checkParts(t, "server:\n"+promtailHead+"journal: {}", "!server")
}
