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

// A row is one argument or block of the manual. Block is the innermost block of an
// argument, but all blocks on the way to a block, whose Name is empty.
type row struct{ Component, Block, Name, Type, Required, Default string }

func table(t *testing.T) (list []row) {
	t.Helper()
	text, err := os.ReadFile("testdata/arguments.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); len(f) == 6 && f[0] != "component" {
			list = append(list, row{f[0], f[1], f[2], f[3], f[4], f[5]})
		}
	}
	return list
}

// A place is a block of a component: the names of the language, and the key of the
// configuration.
type place struct {
	path, key []string
	shape     *shape
}

// places returns every block of s.
func (s *shape) places(at place) []place {
	at.shape = s
	list := []place{at}
	for _, f := range s.fields {
		if f.block != nil {
			list = append(list, f.block.places(place{path: append(slices.Clone(at.path), f.name), key: append(slices.Clone(at.key), f.key...)})...)
		}
	}
	return list
}

// described returns the components with their shapes, by name.
func described() map[string]*kind {
	all := map[string]*kind{}
	for _, k := range carried() {
		k.describe()
		all[k.name] = k
	}
	return all
}

// Every documented argument takes a value that fits, and has the documented default; what
// does not is in deviations.
func TestArgumentsAreThoseOfTheManual(t *testing.T) {
	all, places := described(), map[string][]place{}
	for name, k := range all {
		places[name] = k.shape().places(place{})
	}
	missed := map[string]bool{}
	for _, r := range table(t) {
		id := r.Block + "." + r.Name
		for _, fault := range r.faults(all[r.Component], places[r.Component]) {
			if own := r.Component + " " + id; deviations[own] != "" {
				id = own
			}
			if reason, known := deviations[id]; known {
				t.Logf("%s: %s: %s", id, fault, reason)
				missed[id] = true
				continue
			}
			t.Errorf("%s %s: %s", r.Component, id, fault)
		}
	}
	for id := range deviations {
		if !missed[id] {
			t.Errorf("%s deviates no more", id)
		}
	}
}

// faults says what is wrong with an argument.
func (r row) faults(k *kind, list []place) (faults []string) {
	if r.Name == "" {
		if !slices.ContainsFunc(list, func(p place) bool { return strings.Join(p.path, " > ") == r.Block }) {
			return []string{"there is no such block"}
		}
		return nil
	}
	found := false
	for _, p := range list {
		if len(p.path) == 0 && r.Block != "" || len(p.path) > 0 && p.path[len(p.path)-1] != r.Block {
			continue
		}
		i := slices.IndexFunc(p.shape.fields, func(f field) bool { return f.name == r.Name && f.block == nil })
		if _, has := p.shape.typ.FieldByName("Enabled"); i < 0 && r.Name == "enabled" && has {
			found = true
		}
		if i < 0 {
			continue
		}
		found = true
		if _, err := k.try(p.path, r.Name+" = "+r.sample()); err != nil {
			faults = append(faults, err.Error())
		}
		if got := k.standard(p, p.shape.fields[i]); !equalDefault(r.Default, got) {
			faults = append(faults, fmt.Sprintf("is %v by default; documented is %s", got, r.Default))
		}
	}
	if !found {
		return []string{"there is no such argument"}
	}
	return faults
}

// try evaluates the block at path with the text in it, and returns the component's
// configuration, unchecked.
func (k *kind) try(path []string, text string) (any, error) {
	for _, name := range slices.Backward(path) {
		text = name + " {\n" + text + "\n}"
	}
	if _, sends := k.shape().typ.FieldByName("Output"); sends {
		text += "\noutput {}"
	}
	if strings.HasPrefix(k.name, "otelcol.exporter.otlp") && (len(path) == 0 || path[0] != "client") {
		text += "\nclient {}"
	}
	file, err := parser.ParseFile("test", []byte(text))
	if err != nil {
		return nil, err
	}
	args := reflect.New(k.shape().typ)
	if err := vm.New(file).Evaluate(vm.NewScope(map[string]any{"handler": Handler{}}), args.Interface()); err != nil {
		return nil, err
	}
	m := values{}
	if err := k.shape().translate(args.Elem(), m); err != nil {
		return nil, err
	}
	if replaceUnusable(m); k.adjust != nil {
		k.adjust(m)
	}
	cfg := k.factory().CreateDefaultConfig()
	return cfg, confmap.NewFromStringMap(m).Unmarshal(cfg)
}

// standard returns what f is in the configuration if its block is there and empty.
func (k *kind) standard(p place, f field) any {
	cfg, err := k.try(p.path, "")
	if err != nil {
		return err
	}
	c := confmap.New()
	if err := c.Marshal(cfg); err != nil {
		return err
	}
	return c.Get(strings.Join(append(slices.Clone(p.key), f.key...), "::"))
}

// equalDefault compares a default of the manual with one of a configuration.
func equalDefault(documented string, got any) bool {
	documented = strings.Trim(documented, `"`)
	v := reflect.ValueOf(got)
	if !v.IsValid() || v.IsZero() || got == "[REDACTED]" || (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0 {
		return slices.Contains([]string{"", "0", "false", "0s", "[]", "{}", "0MiB", "null"}, documented)
	}
	text := fmt.Sprint(got)
	if d, err := time.ParseDuration(documented); err == nil {
		if e, err := time.ParseDuration(text); err == nil {
			return d == e
		}
	}
	if n, err := size(documented, 1); err == nil && fmt.Sprint(n) == text {
		return true
	}
	return documented == text || strings.NewReplacer(`"`, "", ",", "").Replace(documented) == text
}

// sample returns a value that fits the argument.
func (r row) sample() string {
	for _, s := range samples {
		if s.name == r.Name || s.name == "" && strings.HasPrefix(r.Type, s.typ) {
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

// samples by name or by how the type begins; the first that fits counts.
var samples = []struct{ name, typ, value string }{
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
	"header.action":                              whenMade,
	".output_paths":                              whenMade,
	".verbosity":                                 whenMade,
	"batch.max_size":                             "no effect: the store stands for the queue",
	"batch.min_size":                             "no effect: the store stands for the queue",
	"batch.sizer":                                "no effect: the store stands for the queue",
	"sending_queue.sizer":                        "no effect: the store stands for the queue",
	".logs_endpoint":                             whenMade,
	".metrics_endpoint":                          whenMade,
	".traces_endpoint":                           whenMade,
	"client.http2_ping_timeout":                  whenMade,
	".spike_limit":                               whenMade,
	"cors.allowed_headers":                       whenMade,
	".compression_algorithms":                    whenMade,
	".database_name_attribute":                   whenMade,
	".database_name_attributes":                  whenMade,
	".initial_value":                             "auto is zero",
	".latency_histogram_buckets":                 whenMade,
	".max_request_body_size":                     whenMade,
	".metrics_flush_interval":                    whenMade,
	".virtual_node_peer_attributes":              whenMade,
	"explicit.buckets":                           "the same, written in another way",
	"queue.sizer":                                "no effect: the store stands for the queue",
	"enforcement_policy.min_time":                whenMade,
	"grpc.max_recv_msg_size":                     whenMade,
	"http.compression_algorithms":                whenMade,
	"http.max_request_body_size":                 whenMade,
	"server_parameters.max_connection_age":       whenMade,
	"server_parameters.max_connection_age_grace": whenMade,
	"server_parameters.max_connection_idle":      whenMade,
	"server_parameters.time":                     whenMade,
	"server_parameters.timeout":                  whenMade,
	"tls.max_version":                            whenMade,
	"tls.min_version":                            whenMade,

	".grant_type":                        whenMade,
	".signature_algorithm":               whenMade,
	".location":                          whenMade,
	".max_octets":                        whenMade,
	".max_log_size":                      whenMade,
	"tcp.max_log_size":                   whenMade,
	"async.max_queue_length":             whenMade,
	"async.processors":                   whenMade,
	"async.readers":                      whenMade,
	"db_sanitizer.sanitize_span_name":    whenMade,
	"url_sanitizer.sanitize_span_name":   whenMade,
	"ordering_criteria.top_n":            whenMade,
	"sort_by.location":                   whenMade,
	"thrift_http.compression_algorithms": whenMade,
	"thrift_http.max_request_body_size":  whenMade,
	"multiline.line_end_pattern":         "over UDP one that matches nothing",

	"otelcol.exporter.kafka .encoding":                 "each signal has that default",
	"otelcol.receiver.kafka .brokers":                  "it is optional, as in the Collector",
	"otelcol.receiver.kafka .group_rebalance_strategy": whenMade,
	"otelcol.receiver.kafka logs.encoding":             whenMade,
	"otelcol.receiver.kafka logs.topics":               whenMade,
	"otelcol.receiver.kafka metrics.encoding":          whenMade,
	"otelcol.receiver.kafka metrics.topics":            whenMade,
	"otelcol.receiver.kafka traces.encoding":           whenMade,
	"otelcol.receiver.kafka traces.topics":             whenMade,
}

// whenMade is the reason of defaults that the component sets itself when it is made.
const whenMade = "set when the component is made"
