package convert_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

func FuzzCollector(f *testing.F) {
	seeds, err := os.ReadFile("testdata/otelcol.txt")
	if err != nil {
		f.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?s)\notelcol(\n.*?)\n----`).FindAllStringSubmatch(string(seeds), -1) {
		f.Add(strings.ReplaceAll(m[1], "\n\t", "\n"))
	}
	kinds := components.All()
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := convert.Collector(convert.Source{Text: []byte(text)}, kinds); err != nil && strings.HasPrefix(err.Error(), "BUG") {
			t.Error(err)
		}
	})
}

type loggingArguments struct {
	Level string `alloy:"level,attr"`
}

func TestMissingReceiverIsOmittedWithoutItsPipeline(t *testing.T) {
	from := convert.Source{Text: []byte(`{receivers: {zipkin: , datadog: }, exporters: {debug: },
  service: {pipelines: {traces: {receivers: [zipkin, datadog], exporters: [debug]}}}}`)}
	r, _ := convert.Collector(from, components.All())
	from.Omit(r.ArgumentErrors)
	r, err := convert.Collector(from, components.All())
	if err != nil || len(r.ArgumentErrors) > 0 || len(r.Notes) != 1 || !strings.Contains(string(r.Text), "otelcol.receiver.zipkin") {
		t.Errorf("%v %v %v\n%s", err, r.ArgumentErrors, r.Notes, r.Text)
	}
}

func TestRulesReadAJobNameFromTheEnvironment(t *testing.T) {
	t.Setenv("JOB", "shop")
	r, err := convert.Collector(convert.Source{Text: []byte(`{receivers: {prometheus: {config: {scrape_configs: [{job_name: "${env:JOB}",
  static_configs: [{targets: ["a:1"]}], relabel_configs: [{source_labels: [job], target_label: app}]}]}}}, exporters: {debug: },
  service: {pipelines: {metrics: {receivers: [prometheus], exporters: [debug]}}}}`)}, components.All())
	if err != nil || len(r.ArgumentErrors) > 0 || !strings.Contains(string(r.Text), `string.replace(sys.env("JOB"), "$", "$$")`) {
		t.Errorf("%v %v\n%s", err, r.ArgumentErrors, r.Text)
	}
}
