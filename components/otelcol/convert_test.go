package otelcol

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/hostmetricsreceiver"
	"go.opentelemetry.io/collector/confmap"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/convert"
)

// A converted component gets the configuration that its factory reads from the original settings.
func TestConvertedSettingsMatchTheCollector(t *testing.T) {
	text, err := os.ReadFile("testdata/collector.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var sections map[string]map[string]values
	if err := yaml.Unmarshal(text, &sections); err != nil {
		t.Fatal(err)
	}
	all, list := indexKinds(), Kinds()
	for section, components := range sections {
		for id, settings := range components {
			t.Run(section+" "+id, func(t *testing.T) {
				typ, _, _ := strings.Cut(id, "/")
				k := all["otelcol."+strings.TrimSuffix(section, "s")+"."+typ]
				want, err := k.decodeConfig(settings)
				if err != nil {
					t.Fatal(err)
				}
				source, _ := yaml.Marshal(values{section: values{id: settings}, "service": values{"pipelines": values{
					"logs": values{strings.Replace(section, "connectors", "receivers", 1): []string{id}},
				}}})
				result, err := convert.Collector(convert.Source{Text: source}, list)
				if err != nil || len(result.Notes) > 0 {
					t.Fatal(err, result.Notes)
				}
				if diff := cmp.Diff(flattenConfig(t, want), flattenConfig(t, decodeBlock(t, k, result.Text))); diff != "" {
					t.Errorf("the Collector (-) and divvy (+) differ:\n%s", diff)
				}
			})
		}
	}
}

// decodeBlock returns the configuration for the first block of a file.
func decodeBlock(t *testing.T, k *kind, text []byte) any {
	file, err := parser.ParseFile("converted", text)
	if err != nil {
		t.Fatal(err)
	}
	arguments, m := reflect.New(k.schema().typ), values{}
	if err := errors.Join(vm.New(file.Body[0].(*ast.BlockStmt).Body).Evaluate(nil, arguments.Interface()), k.schema().translate(arguments.Elem(), m)); err != nil {
		t.Fatal(err)
	}
	if k.adjust != nil {
		k.adjust(m)
	}
	cfg, err := k.decodeConfig(m)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// overriddenSettings keep their values in divvy: servers have timeouts, and retries do not end.
var overriddenSettings = regexp.MustCompile(`(idle_timeout|read_header_timeout|write_timeout|read_buffer_size|max_packet_size|max_elapsed_time)$`)

func flattenConfig(t *testing.T, cfg any) map[string]string {
	c, flat := confmap.New(), map[string]string{}
	if err := c.Marshal(cfg); err != nil {
		t.Fatal(err)
	}
	for _, key := range slices.DeleteFunc(c.AllKeys(), overriddenSettings.MatchString) {
		flat[key] = fmt.Sprint(c.Get(key))
	}

	if host, ok := cfg.(*hostmetricsreceiver.Config); ok { // Marshal omits the scrapers
		for name, scraper := range host.Scrapers {
			flat[name.String()] = fmt.Sprint(flattenConfig(t, scraper))
		}
	}
	return flat
}

func TestTopNOfZeroReadsOneFile(t *testing.T) {
	cfg := decodeBlock(t, indexKinds()["otelcol.receiver.filelog"], []byte(`otelcol.receiver.filelog "x" {
		include = ["*.log"]
		ordering_criteria { top_n = 0 }
		output { }
	}`))
	if got := flattenConfig(t, cfg)["ordering_criteria::top_n"]; got != "1" {
		t.Errorf("top_n is %q upstream, where 0 means all files", got)
	}
}
