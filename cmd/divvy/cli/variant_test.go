package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/slim"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func executeWith(variant build.Variant, args ...string) (output string, code int) {
	var out bytes.Buffer
	code = execute(args, console{variant: variant, out: &out, err: &out})
	return out.String(), code
}

func TestBadNamesOfComponentsFailEveryCommand(t *testing.T) {
	f := func(name, want string) {
		t.Helper()
		variant := slim.Variant()
		variant.Kinds = append(variant.Kinds, component.Kind{Name: name})

		if out, code := executeWith(variant, "version"); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d: %s", name, code, out)
		}
	}
	f("loki.write", `"loki.write" twice`)
	f("logging", "invalid component name")
	f("import.file", "invalid component name")
	f("otelcol.exporter.my-own", "invalid component name")
}

func TestSlimNamesTheBuildThatHasAComponent(t *testing.T) {
	f := func(format, text, name string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}

		want := "this build lacks " + name + "; the standard build, divvy, has it"
		if name == "prometheus.exporter.cloudwatch" || name == "prometheus.exporter.mongodb" {
			want = "this build lacks " + name + "; the build divvy-full has it"
		}

		out, code := executeWith(slim.Variant(), "validate", "--config.format="+format, path)
		if code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: exit code %d: %s", name, code, out)
		}
	}

	for _, k := range components.All() {
		if !slices.ContainsFunc(slim.Variant().Kinds, func(own component.Kind) bool { return own.Name == k.Name }) {
			f("alloy", k.Name+` "x" { }`, k.Name)
		}
	}
	f("alloy", `import.http "x" { }`, "import.http")
	f("prometheus", "{remote_write: [{url: 'http://a'}], scrape_configs: [{job_name: a, kubernetes_sd_configs: [{role: pod}]}]}",
		"discovery.kubernetes")

	promtail := func(source, name string) {
		t.Helper()
		f("promtail", "{clients: [{url: 'http://a'}], scrape_configs: [{job_name: a, "+source+"}]}", name)
	}
	promtail("docker_sd_configs: [{host: 'unix:///a', basic_auth: {username: a}}]", "loki.source.docker")
	promtail("kafka: {brokers: ['a:1'], topics: [a], authentication: {type: ssl}}", "loki.source.kafka")
	promtail("loki_push_api: {server: {http_listen_port: 1}}", "loki.source.api")
	promtail("heroku_drain: {server: {http_listen_port: 1}}", "loki.source.heroku")
	promtail("gelf: {listen_address: ':1'}", "loki.source.gelf")
	f("otelcol", "receivers: {}", "the OpenTelemetry Collector")
}

func TestSlimConvertsAsTheStandardBuild(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{
		`{remote_write: [{url: 'http://a'}], scrape_configs: [{job_name: a, dns_sd_configs: [{names: [a]}],
		  relabel_configs: [{target_label: a}], metric_relabel_configs: [{target_label: b}]}]}`,
		`{clients: [{url: 'http://a'}], scrape_configs: [{job_name: a, journal: {max_age: 1h}, relabel_configs: [{target_label: a}]},
		  {job_name: b, static_configs: [{labels: {__path__: /a}}], pipeline_stages: [{cri: {}}]}]}`,
	} {
		writeWorkingFiles(t, map[string]string{"a.yaml": text})

		want, _ := executeWith(testVariant(), "convert", "a.yaml")
		if got, code := executeWith(slim.Variant(), "convert", "a.yaml"); code != 0 || got != want {
			t.Errorf("exit code %d:\n%s\nwant:\n%s", code, got, want)
		}
	}
}

func TestSlimInitOffersOnlyWhatItRuns(t *testing.T) {
	dir := t.TempDir()
	help, _ := executeWith(slim.Variant(), "init", "--help")
	completions, _ := executeWith(slim.Variant(), "__complete", "init", "")

	for kind, want := range map[string]bool{"host": true, "docker": false, "kubernetes": false, "otlp": false} {
		_, code := executeWith(slim.Variant(), "init", kind, dir)
		if (code == 0) != want || strings.Contains(help, kind) != want || strings.Contains(completions, kind) != want {
			t.Errorf("%s: exit code %d; want it offered: %t\n%s\n%s", kind, code, want, help, completions)
		}
	}
	if out, code := executeWith(slim.Variant(), "validate", dir); code != 0 {
		t.Errorf("the written configuration is invalid: %s", out)
	}
}
