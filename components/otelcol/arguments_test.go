package otelcol

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"go.opentelemetry.io/collector/confmap"
)

// A manualRow is one argument or block in the manual. For an argument, Block is the innermost
// block. For a block, Block is the whole path and Name is empty.
type manualRow struct{ Component, Block, Name, Type, Required, Default string }

func readManualRows(t *testing.T) (list []manualRow) {
	t.Helper()
	text, err := os.ReadFile("testdata/arguments.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); len(f) == 6 && f[0] != "component" {
			list = append(list, manualRow{f[0], f[1], f[2], f[3], f[4], f[5]})
		}
	}
	return list
}

// A blockLocation holds the argument path and the upstream key of a block.
type blockLocation struct {
	path, key []string
	schema    *schema
}

// listBlocks returns every block of s.
func (s *schema) listBlocks(at blockLocation) []blockLocation {
	at.schema = s
	list := []blockLocation{at}
	for _, f := range s.fields {
		if f.block != nil {
			list = append(list, f.block.listBlocks(blockLocation{path: append(slices.Clone(at.path), f.name), key: append(slices.Clone(at.key), f.key...)})...)
		}
	}
	return list
}

// indexKinds returns the component types by name, with their schemas set.
func indexKinds() map[string]*kind {
	all := map[string]*kind{}
	for _, k := range listCollectorKinds() {
		k.toComponentKind()
		all[k.name] = k
	}
	return all
}

// Every documented argument accepts a value of its type and has the documented default, unless it
// is listed in deviations.
func TestArgumentsMatchTheManual(t *testing.T) {
	all, locations := indexKinds(), map[string][]blockLocation{}
	for name, k := range all {
		locations[name] = k.schema().listBlocks(blockLocation{})
	}
	missed := map[string]bool{}
	for _, r := range readManualRows(t) {
		id := r.Block + "." + r.Name
		for _, mismatch := range r.findMismatches(all[r.Component], locations[r.Component]) {
			if own := r.Component + " " + id; deviations[own] != "" {
				id = own
			}
			if reason, known := deviations[id]; known {
				t.Logf("%s: %s: %s", id, mismatch, reason)
				missed[id] = true
				continue
			}
			t.Errorf("%s %s: %s", r.Component, id, mismatch)
		}
	}
	for id := range deviations {
		if !missed[id] {
			t.Errorf("%s no longer deviates", id)
		}
	}
}

// findMismatches returns the differences between an argument and its documentation.
func (r manualRow) findMismatches(k *kind, list []blockLocation) (mismatches []string) {
	if r.Name == "" {
		if !slices.ContainsFunc(list, func(p blockLocation) bool { return strings.Join(p.path, " > ") == r.Block }) {
			return []string{"there is no such block"}
		}
		return nil
	}
	found := false
	for _, p := range list {
		if (len(p.path) == 0 && r.Block != "") || (len(p.path) > 0 && p.path[len(p.path)-1] != r.Block) {
			continue
		}
		i := slices.IndexFunc(p.schema.fields, func(f field) bool { return f.name == r.Name && f.block == nil })
		if _, has := p.schema.typ.FieldByName("Enabled"); i < 0 && r.Name == "enabled" && has {
			found = true
		}
		if i < 0 {
			continue
		}
		found = true
		if _, err := k.evaluateBlock(p.path, r.Name+" = "+r.sampleValue()); err != nil {
			mismatches = append(mismatches, err.Error())
		}
		if got := k.defaultValue(p, p.schema.fields[i]); !equalDefault(r.Default, got) {
			mismatches = append(mismatches, fmt.Sprintf("is %v by default; documented is %s", got, r.Default))
		}
	}
	if !found {
		return []string{"there is no such argument"}
	}
	return mismatches
}

// evaluateBlock evaluates text as the body of the block at path, and returns the upstream
// configuration without validating it.
func (k *kind) evaluateBlock(path []string, text string) (any, error) {
	for _, name := range slices.Backward(path) {
		text = name + " {\n" + text + "\n}"
	}
	if _, sends := k.schema().typ.FieldByName("Output"); sends {
		text += "\noutput {}"
	}
	needsClient := strings.HasPrefix(k.name, "otelcol.exporter.otlp") || k.name == "otelcol.exporter.zipkin"
	if needsClient && (len(path) == 0 || path[0] != "client") {
		text += "\nclient {}"
	}
	file, err := parser.ParseFile("test", []byte(text))
	if err != nil {
		return nil, err
	}
	args := reflect.New(k.schema().typ)
	if err := vm.New(file).Evaluate(vm.NewScope(map[string]any{"handler": Handler{}}), args.Interface()); err != nil {
		return nil, err
	}
	m := values{}
	if err := k.schema().translate(args.Elem(), m); err != nil {
		return nil, err
	}
	replaceUnusable(m)
	if k.adjust != nil {
		k.adjust(m)
	}
	return k.unmarshalConfig(m)
}

// defaultValue returns the upstream value of f when its block is present and empty.
func (k *kind) defaultValue(p blockLocation, f field) any {
	cfg, err := k.evaluateBlock(p.path, "")
	if err != nil {
		return err
	}
	c := confmap.New()
	if err := c.Marshal(cfg); err != nil {
		return err
	}

	get := func(key ...string) any { return c.Get(strings.Join(slices.Concat(p.key, key), "::")) }
	switch f.name {
	case "idle_conn_timeout", "idle_timeout", "max_idle_conns", "max_idle_conns_per_host":
		return get("keepalive", f.name)
	case "keep_alives_enabled":
		return get("keepalive") != nil
	case "disable_keep_alives":
		return get("keepalive") == nil
	}
	return get(f.key...)
}

// equalDefault compares a default of the manual with one of a configuration.
func equalDefault(documented string, got any) bool {
	documented = strings.Trim(documented, `"`)
	v := reflect.ValueOf(got)
	if !v.IsValid() || v.IsZero() || got == "[REDACTED]" || ((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0) {
		return slices.Contains([]string{"", "0", "false", "0s", "[]", "{}", "0MiB", "null"}, documented)
	}
	text := fmt.Sprint(got)
	if d, err := time.ParseDuration(documented); err == nil {
		if e, err := time.ParseDuration(text); err == nil {
			return d == e
		}
	}
	if n, err := parseSize(documented, 1); err == nil && fmt.Sprint(n) == text {
		return true
	}
	return documented == text || strings.NewReplacer(`"`, "", ",", "").Replace(documented) == text
}

// sampleValue returns a value that fits the argument.
func (r manualRow) sampleValue() string {
	for _, s := range sampleValues {
		if s.name == r.Name || (s.name == "" && strings.HasPrefix(r.Type, s.typ)) {
			return s.value
		}
	}
	if strings.HasPrefix(r.Default, `"`) {
		return r.Default
	}
	if r.Name == "compression" {
		return `"gzip"`
	}
	if r.Name == "endpoint" {
		return `"http://x:1"`
	}
	return `"x"`
}

// sampleValues are matched by name or by type prefix. The first match is used.
var sampleValues = []struct{ name, typ, value string }{
	{name: "read_buffer_size", value: `"1MiB"`}, {name: "write_buffer_size", value: `"1MiB"`},
	{name: "max_recv_msg_size", value: `"1MiB"`}, {name: "max_request_body_size", value: `"1MiB"`},
	{name: "limit", value: `"1MiB"`}, {name: "spike_limit", value: `"1MiB"`},
	{name: "exponential_histogram_max_size", value: "7"}, // the manual has a wrong type
	{name: "error_mode", value: `"ignore"`}, {name: "min", value: `"INFO"`}, {name: "cache_max_size", value: "7"}, {name: "decision_cache", value: "{}"}, {name: "context", value: `"resource"`},
	{name: "fingerprint_size", value: `"1KiB"`}, {name: "max_log_size", value: `"1MiB"`}, {name: "socket_buffer_size", value: `"1MiB"`},
	{name: "operators", value: `[{type = "noop"}]`}, {name: "metadata_operators", value: `[{type = "noop"}]`}, {typ: "map(list", value: `{"a" = ["b"]}`},
	{typ: "capsule", value: "handler"}, {typ: "list(duration", value: `["1s"]`}, {typ: "list(map", value: "[{}]"},
	{typ: "list(num", value: "[1]"}, {typ: "list(int", value: "[1]"}, {typ: "list", value: `["x"]`},
	{typ: "map", value: `{"a" = "b"}`}, {typ: "bool", value: "true"}, {typ: "dur", value: `"7s"`},
	{typ: "num", value: "7"}, {typ: "int", value: "7"}, {typ: "uint", value: "7"}, {typ: "float", value: "7"},
}

// deviations from the manual by block and name, with the reason.
var deviations = map[string]string{
	"sort_by.ascending":                          "it is in a list, where this test does not look",
	".decision_cache":                            "sizes of zero stand for none",
	"header.action":                              setOnCreation,
	".output_paths":                              setOnCreation,
	".verbosity":                                 setOnCreation,
	"batch.max_size":                             "no effect: the store replaces the upstream queue",
	"batch.min_size":                             "no effect: the store replaces the upstream queue",
	"batch.sizer":                                "no effect: the store replaces the upstream queue",
	"sending_queue.sizer":                        "no effect: the store replaces the upstream queue",
	".logs_endpoint":                             setOnCreation,
	".metrics_endpoint":                          setOnCreation,
	".traces_endpoint":                           setOnCreation,
	"client.http2_ping_timeout":                  setOnCreation,
	".spike_limit":                               setOnCreation,
	"cors.allowed_headers":                       setOnCreation,
	".compression_algorithms":                    setOnCreation,
	".database_name_attribute":                   "it is an element of database_name_attributes",
	".initial_value":                             "auto is zero",
	".latency_histogram_buckets":                 setOnCreation,
	".max_request_body_size":                     setOnCreation,
	".metrics_flush_interval":                    setOnCreation,
	"explicit.buckets":                           "the same, written in another way",
	"queue.sizer":                                "no effect: the store replaces the upstream queue",
	"enforcement_policy.min_time":                setOnCreation,
	"grpc.max_recv_msg_size":                     setOnCreation,
	"http.compression_algorithms":                setOnCreation,
	"http.max_request_body_size":                 setOnCreation,
	"server_parameters.max_connection_age":       setOnCreation,
	"server_parameters.max_connection_age_grace": setOnCreation,
	"server_parameters.max_connection_idle":      setOnCreation,
	"server_parameters.time":                     setOnCreation,
	"server_parameters.timeout":                  setOnCreation,
	"tls.max_version":                            setOnCreation,
	"tls.min_version":                            setOnCreation,

	".grant_type":                        setOnCreation,
	".signature_algorithm":               setOnCreation,
	".location":                          setOnCreation,
	".max_octets":                        setOnCreation,
	".max_log_size":                      setOnCreation,
	"tcp.max_log_size":                   setOnCreation,
	"async.max_queue_length":             setOnCreation,
	"async.processors":                   setOnCreation,
	"async.readers":                      setOnCreation,
	"db_sanitizer.sanitize_span_name":    setOnCreation,
	"url_sanitizer.sanitize_span_name":   setOnCreation,
	"ordering_criteria.top_n":            setOnCreation,
	"sort_by.location":                   setOnCreation,
	"thrift_http.compression_algorithms": setOnCreation,
	"thrift_http.max_request_body_size":  setOnCreation,
	"multiline.line_end_pattern":         "for UDP it is a pattern that never matches",

	"otelcol.exporter.kafka .encoding":                 "each signal has that default",
	"otelcol.receiver.kafka .brokers":                  "it is optional, as in the Collector",
	"otelcol.receiver.kafka .group_rebalance_strategy": setOnCreation,
	"otelcol.receiver.kafka logs.encoding":             setOnCreation,
	"otelcol.receiver.kafka logs.topics":               setOnCreation,
	"otelcol.receiver.kafka metrics.encoding":          setOnCreation,
	"otelcol.receiver.kafka metrics.topics":            setOnCreation,
	"otelcol.receiver.kafka traces.encoding":           setOnCreation,
	"otelcol.receiver.kafka traces.topics":             setOnCreation,
}

// setOnCreation is the reason for defaults that the component applies when it is created.
const setOnCreation = "set when the component is created"
