package components

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/reference"
)

// A row describes one argument, block or export.
type row struct {
	Kind     string // attr or block
	Required bool
}

// documentedRow is a row of the table with its default; empty if there is none.
type documentedRow struct {
	row
	Default string
}

// readArgumentTable reads testdata/arguments.tsv: by component, then by
// "section block > block . name".
func readArgumentTable(t *testing.T) map[string]map[string]documentedRow {
	t.Helper()
	text, err := os.ReadFile("testdata/arguments.tsv")
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]map[string]documentedRow{}
	for line := range strings.Lines(string(text)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 7 || f[0] == "component" {
			continue
		}
		if out[f[0]] == nil {
			out[f[0]] = map[string]documentedRow{}
		}
		required := f[5] == "yes" || f[1] == "export"
		out[f[0]][pathOf(f[1], f[2], f[4])] = documentedRow{Kind: f[3], Required: required, Default: f[6]}
	}
	return out
}

func pathOf(section, block, name string) string {
	return strings.TrimSpace(section+" "+block) + " . " + name
}

// divvyOnlyArguments do not exist in Alloy.
var divvyOnlyArguments = map[string]bool{
	"discovery.kubernetes argument . clustering":                                   true, // shared discovery
	"discovery.kubernetes argument clustering . enabled":                           true,
	"prometheus.operator.podmonitors argument . share_discovery":                   true,
	"prometheus.operator.podmonitors export . targets":                             true, // for discovery.deduplicate
	"prometheus.operator.servicemonitors export . targets":                         true,
	"loki.write argument endpoint . order_window":                                  true, // for clusters with a backlog
	"loki.write argument wal . max_bytes":                                          true, // size limit of the queue
	"loki.rules.kubernetes argument . loki_namespace_template":                     true, // names that a separator cannot make
	"mimir.rules.kubernetes argument . mimir_namespace_template":                   true,
	"prometheus.remote_write argument wal . max_bytes":                             true, // size limit of the queue
	"prometheus.remote_write argument endpoint . order_window":                     true, // for clusters with a backlog
	"prometheus.remote_write argument endpoint > queue_config . retry_on_http_4xx": true, // whether 401, 403 and 404 drop samples
	"prometheus.remote_write argument endpoint . ha_cluster_label":                 true,
	"prometheus.remote_write argument endpoint . ha_replica_label":                 true,
	"prometheus.remote_write argument endpoint . tenant_header":                    true,
	"prometheus.remote_write argument endpoint . max_tenants":                      true,
	"prometheus.receive_http argument . keep_tenant":                               true,
	"prometheus.scrape argument clustering . excluded_labels":                      true, // in later versions of Alloy too
	"pyroscope.scrape argument clustering . excluded_labels":                       true,
	"prometheus.scrape argument . series_limit":                                    true,
	"otelcol.exporter.prometheus argument . namespace":                             true, // for the Collector's configurations
	"otelcol.exporter.prometheus argument . collector_compatibility":               true,
	"otelcol.exporter.prometheus argument . keep_tenant":                           true,
	"otelcol.receiver.prometheus argument . collector_compatibility":               true,
	"otelcol.exporter.loki argument . default_labels_enabled":                      true,
	"otelcol.exporter.loki argument . honor_tenant_hint":                           true,
	"otelcol.exporter.loki argument . legacy_label_names":                          true,
	"otelcol.exporter.loki argument . namespace_label":                             true,
	"pyroscope.echo export . receiver":                                             true, // the whole component
	"pyroscope.write argument . wal":                                               true,
	"pyroscope.write argument wal . max_bytes":                                     true, // size limit of the queue
}

// The code has exactly the documented arguments, blocks and exports.
func TestArgumentsMatchTable(t *testing.T) {
	want := readArgumentTable(t)
	for _, kind := range All() {
		if kind.Check != nil { // derived from a library's configuration: see components/otelcol
			continue
		}
		t.Run(kind.Name, func(t *testing.T) {
			got := map[string]row{}
			for path, a := range listArguments(kind) {
				kindOf := map[bool]string{true: "block", false: "attr"}[a.Block]
				isListOfSuites := strings.HasSuffix(path, "tls_config . cipher_suites") || path == "argument scrape . cipher_suites"
				isIsolation := path == "argument . enforce_namespace" || path == "argument . trusted_namespaces"
				isScrapeClass := slices.Contains(strings.Fields(path), "scrape_class")
				if !divvyOnlyArguments[kind.Name+" "+path] && !isListOfSuites && !isIsolation && !isScrapeClass {
					got[path] = row{Kind: kindOf, Required: a.Required}
				}
			}
			rows := map[string]row{}
			for path, d := range want[kind.Name] {
				rows[path] = d.row
			}
			if diff := cmp.Diff(rows, got); diff != "" {
				t.Errorf("table (-) and code (+) differ:\n%s", diff)
			}
		})
		delete(want, kind.Name)
	}
	for name := range want {
		t.Errorf("no kind %s in All", name)
	}
}

// listArguments returns the arguments and exports of a component type, keyed as in the table.
func listArguments(kind component.Kind) map[string]reference.Argument {
	out := map[string]reference.Argument{}
	add := func(section string, t reflect.Type) {
		for _, a := range reference.Arguments(t, func(reflect.Type) bool { return false }) {
			out[pathOf(section, a.Parent, a.Name)] = a
		}
	}
	add("argument", kind.Arguments())
	if kind.Exports != nil {
		add("export", kind.Exports)
	}
	return out
}

// undocumentedDefaults are rows whose default in the table is a description.
var undocumentedDefaults = map[string]string{
	"prometheus.scrape argument . job_name":                       "",                    // the component's ID, when it is built
	"pyroscope.scrape argument . job_name":                        "",                    // the same
	"otelcol.exporter.prometheus argument . include_scope_labels": "<nil>",               // has an effect only where it is written
	"prometheus.scrape argument . scrape_fallback_protocol":       "PrometheusText0.0.4", // spelled as a Go constant

	// Without the argument, lines keep their recent timestamps.
	"loki.source.api argument . use_incoming_timestamp":                  "<nil>",
	"loki.source.awsfirehose argument . use_incoming_timestamp":          "<nil>",
	"loki.source.heroku argument . use_incoming_timestamp":               "<nil>",
	"prometheus.remote_write argument endpoint . send_native_histograms": "true", // false would lose data
}

// An empty block has the documented defaults.
func TestDefaultsMatchTable(t *testing.T) {
	want := readArgumentTable(t)
	for _, kind := range All() {
		got := listArguments(kind)
		for path, d := range want[kind.Name] {
			expect, special := undocumentedDefaults[kind.Name+" "+path]
			if !special {
				expect = d.Default
			}
			if d.Default == "" {
				continue
			}
			if text := formatDefault(got[path].Default); !sameDefault(expect, text) {
				t.Errorf("%s: %s is %s by default; want %s", kind.Name, path, text, expect)
			}
		}
	}
}

// formatDefault writes a value as the table does.
func formatDefault(v any) string {
	switch v := v.(type) {
	case time.Duration:
		return v.String()
	case map[string]string:
		if len(v) == 0 {
			return "{}"
		}
	case args.RuleSet:
		if len(v) == 0 {
			return "{}"
		}
	case map[string]*string:
		if len(v) == 0 {
			return "{}"
		}
	case []string:
		if len(v) == 0 {
			return "[]"
		}
		text, _ := json.Marshal(v)
		return string(text)
	}
	return fmt.Sprint(v)
}

// sameDefault compares ignoring quotes, spaces and how a duration is written.
func sameDefault(a, b string) bool {
	plain := func(s string) string {
		if unquoted, err := strconv.Unquote(s); err == nil {
			s = unquoted
		}
		if d, err := time.ParseDuration(s); err == nil {
			s = d.String()
		}
		return strings.ReplaceAll(s, " ", "")
	}
	return plain(a) == plain(b) || (plain(a) == "0" && plain(b) == "0s")
}

// Component types have unique names and are sorted by them.
func TestKindsAreInOrder(t *testing.T) {
	last := ""
	for _, k := range All() {
		if k.Name <= last {
			t.Errorf("%s comes after %s", k.Name, last)
		}
		last = k.Name
		if k.Arguments() == reflect.TypeFor[component.None]() && k.Exports == nil {
			t.Errorf("%s has neither arguments nor exports", k.Name)
		}
	}
}
