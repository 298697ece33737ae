package convert_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/diag"
	"go.opentelemetry.io/collector/confmap"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

const baseCollectorFile = `receivers: {zipkin: }
processors: {batch: {timeout: 3s}}
exporters:
  otlp: &common {endpoint: "a:1", tls: {insecure: true}}
  otlp/copy: *common
service:
  pipelines:
    traces: {receivers: [zipkin], processors: [batch], exporters: [otlp, otlp/copy]}
`

// newMergedSource returns a source with the files 0.yaml, 1.yaml and so on.
func newMergedSource(texts ...string) convert.Source {
	from := convert.Source{Name: "0.yaml", Text: []byte(texts[0])}
	for i, text := range texts[1:] {
		from.Overlays = append(from.Overlays, convert.File{Name: fmt.Sprintf("%d.yaml", i+1), Text: []byte(text)})
	}
	return from
}

// mergeWithConfmap returns the one file into which the Collector's library merges texts.
func mergeWithConfmap(t *testing.T, texts []string) string {
	t.Helper()
	merged := confmap.New()
	for _, text := range texts {
		retrieved, err := confmap.NewRetrievedFromYAML([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		conf, err := retrieved.AsConf()
		if err != nil {
			t.Fatal(err)
		}
		if err := merged.Merge(conf); err != nil {
			t.Fatal(err)
		}
	}

	text, err := yaml.Marshal(merged.ToStringMap())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestFilesAreMergedAsByTheCollector(t *testing.T) {
	kinds := components.All()
	convertToLines := func(texts ...string) string {
		t.Helper()
		r, err := convert.Collector(newMergedSource(texts...), kinds)
		if err != nil || len(r.ArgumentErrors) > 0 {
			t.Fatalf("%q: %v %v", texts, err, r.ArgumentErrors)
		}

		// The library does not keep the order of keys.
		lines := map[string]int{}
		for line := range strings.Lines(string(r.Text)) {
			lines[strings.Join(strings.Fields(line), " ")]++
		}
		delete(lines, "")
		return fmt.Sprint(lines)
	}
	f := func(texts ...string) {
		t.Helper()
		got := convertToLines(texts...)
		want := convertToLines(mergeWithConfmap(t, texts))
		if got != want {
			t.Errorf("%q:\ngot  %s\nwant %s", texts, got, want)
		}
	}

	f(baseCollectorFile, `exporters: {otlp: {endpoint: "b:2", tls: {server_name_override: b}}}`)
	f(baseCollectorFile, `exporters::otlp::endpoint: "b:2"`, `exporters::otlp::endpoint: "c:3"`)
	f(baseCollectorFile, `{exporters: {debug: }, service: {pipelines: {traces: {exporters: [debug]}}}}`)
	f(baseCollectorFile, `processors: {batch: }`)
	f(baseCollectorFile, `processors: {batch: {}}`)
	f(baseCollectorFile, `receivers: {zipkin: {endpoint: "z:1"}}`)
	f(baseCollectorFile, `service::pipelines::traces::processors:`)
	f(baseCollectorFile, `service::pipelines::traces::processors: []`)
	f("", baseCollectorFile, "# a comment\n", "---\n")
}

func TestErrorsAndNotesNameTheMergedFile(t *testing.T) {
	kinds := components.All()
	f := func(overlay, want string) {
		t.Helper()
		r, err := convert.Collector(newMergedSource(baseCollectorFile, "", overlay), kinds)
		errors.As(err, &r.ArgumentErrors)

		got := fmt.Sprint(err, []diag.Diagnostic(r.ArgumentErrors))
		for _, n := range r.Notes {
			got += fmt.Sprintf(" %s, %s", n.File, n)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %s; want %s", overlay, got, want)
		}
	}

	f("\nexporters: {otlp: {endpiont: b}}", `2.yaml:2:20: unknown setting "endpiont"`)
	f("\n\nservice::telemetry::logs::encoding: json", "2.yaml, line 3: encoding has no counterpart")
	f("a:\n  b: c: d", "2.yaml:2:3: mapping values are not allowed")
	f("[a]", "2.yaml: this is not a configuration")
	f("processors:", `0.yaml:8:48: "batch" is not defined in processors`)
}
