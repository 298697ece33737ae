package trial

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

// overrides are the arguments that would change files, or read old logs. Nil removes an argument.
var overrides = map[string]map[string]any{
	"prometheus.scrape":           {"scrape_failure_log_file": nil},
	"loki.source.file":            {"legacy_positions_file": nil, "tail_from_end": true},
	"loki.source.journal":         {"legacy_position": nil, "max_age": time.Minute}, // a recentSink drops the rest
	"loki.source.podlogs":         {"tail_from_end": true},
	"otelcol.receiver.filelog":    {"storage": nil, "start_at": nil, "delete_after_read": nil, "acquire_fs_lock": nil},
	"otelcol.receiver.journald":   {"storage": nil, "start_at": nil},
	"otelcol.receiver.k8sobjects": {"include_initial_state": nil},
}

// findObstacleInArguments is findObstacle for a type that normally may run.
func findObstacleInArguments(kind string, arguments any) string {
	isSet := func(name string) bool { return !rules.Field(arguments, name).IsZero() }

	switch kind {
	case "prometheus.exporter.self":
		return "it would describe the process of the trial"
	case "prometheus.exporter.redis":
		if isSet("script_path") || isSet("script_paths") {
			return "its scripts could change the database"
		}
	case "remote.http":
		if method := rules.Field(arguments, "method").String(); method != http.MethodGet && method != http.MethodHead {
			return "its method could change data on the server"
		}
	case "loki.source.file":
		if rules.Field(rules.Field(arguments, "decompression").Interface(), "enabled").Bool() {
			return "compressed files cannot be read from their end"
		}
	case "otelcol.receiver.filelog":
		if isSet("header") {
			return "files with a header cannot be read from their end"
		}
	}

	operators := fmt.Sprint(reflect.Indirect(rules.Field(arguments, "operators")))
	switch {
	case strings.Contains(operators, "type:file_output"), strings.Contains(operators, "type:stdout"):
		return "one of its operators would write to a file"
	case hasPlaceholder(arguments):
		return "it needs a value from a component that is left out"
	}
	return ""
}

// hasPlaceholder reports whether an attribute has a value from a stand-in.
func hasPlaceholder(arguments any) (found bool) {
	sandbox.RewriteArguments(arguments, func(_ string, value reflect.Value) reflect.Value {
		found = found || containsPlaceholder(value)
		return value
	})
	return found
}

func containsPlaceholder(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.String:
		return strings.Contains(v.String(), placeholder)
	case reflect.Pointer:
		return containsPlaceholder(v.Elem())
	case reflect.Struct: // an OptionalSecret; other capsules hold running components
		return containsPlaceholder(v.FieldByName("Value"))
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			if containsPlaceholder(element) {
				return true
			}
		}
	}
	return false
}

// readsLogs reports whether k would read old lines without its positions.
func readsLogs(k component.Kind) bool {
	return k.Data == live.Logs && k.Traits.Has(component.StoresPositions)
}

// adjustArguments returns a copy of arguments with the overrides, which forwards no line from before the trial.
func (t *trial) adjustArguments(k component.Kind, arguments any) any {
	block := reflect.New(reflect.TypeOf(arguments))
	block.Elem().Set(reflect.ValueOf(arguments))
	setFields(block.Interface(), overrides[k.Name])

	if readsLogs(k) {
		receivers := slices.Clone(getField[[]loki.Receiver](arguments, "forward_to"))
		for i, r := range receivers {
			if r.Sink != nil {
				receivers[i].Sink = recentSink{next: r.Sink, start: t.start.UnixNano(), output: t.output}
			}
		}
		setFields(block.Interface(), map[string]any{"forward_to": receivers})
	}
	return block.Elem().Interface()
}

// getField returns an argument of a block, or zero if the type has no such argument.
func getField[T any](block any, name string) (value T) {
	if field := rules.Field(block, name); field.IsValid() {
		return field.Interface().(T)
	}
	return value
}

// setFields replaces arguments in a pointer to a block. Nil stands for the zero value.
func setFields(block any, values map[string]any) {
	for name, value := range values {
		field := rules.Field(block, name)
		field.SetZero()
		if value != nil {
			field.Set(reflect.ValueOf(value))
		}
	}
}

// A recentSink drops the lines from before the trial, since not every source can start at the end.
type recentSink struct {
	next   logs.Sink
	start  int64 // Unix ns
	output *output
}

// Append implements logs.Sink.
func (s recentSink) Append(ctx context.Context, list []logs.Entry) error {
	recent := slices.DeleteFunc(slices.Clone(list), func(e logs.Entry) bool { return e.Time < s.start })
	if len(recent) == 0 {
		return nil
	}

	s.output.recordSources(recent)
	return s.next.Append(ctx, recent)
}
