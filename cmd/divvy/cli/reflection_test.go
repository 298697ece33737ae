package cli

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components"
)

// namesReadByReflection has the arguments and exports that the packages below try read or set by name.
var namesReadByReflection = map[string]string{
	"prometheus.scrape": "targets job_name scheme metrics_path scrape_interval honor_labels series_limit sample_limit " +
		"scrape_failure_log_file clustering enabled forward_to",
	"prometheus.remote_write": "external_labels endpoint name url headers tenant_header write_relabel_config remote_timeout " +
		"sigv4 azuread google_iam round_robin_dns queue_config min_shards max_shards batch_send_deadline",
	"prometheus.aggregate":        "interval delay rule match without function preview",
	"prometheus.relabel":          "rule",
	"prometheus.exporter.redis":   "script_path script_paths",
	"discovery.relabel":           "rule output",
	"local.file_match":            "path_targets",
	"loki.write":                  "external_labels endpoint name url headers tenant_id remote_timeout batch_wait",
	"loki.source.file":            "legacy_positions_file tail_from_end decompression enabled forward_to",
	"loki.source.journal":         "legacy_position max_age",
	"loki.source.podlogs":         "tail_from_end",
	"otelcol.exporter.otlp":       "client headers",
	"otelcol.receiver.filelog":    "storage start_at delete_after_read acquire_fs_lock header operators output",
	"otelcol.receiver.journald":   "storage start_at operators",
	"otelcol.receiver.k8sobjects": "include_initial_state",
	"remote.http":                 "method content",
	"remote.kubernetes.secret":    "data",
}

func collectTags(t reflect.Type, names map[string]bool) {
	switch {
	case t == nil:
	case t.Kind() == reflect.Pointer, t.Kind() == reflect.Slice:
		collectTags(t.Elem(), names)
	case t.Kind() == reflect.Struct:
		for field := range t.Fields() {
			if name, _, isTagged := strings.Cut(field.Tag.Get("alloy"), ","); isTagged {
				names[name] = true
				collectTags(field.Type, names)
			}
		}
	}
}

func TestNamesReadByReflectionExist(t *testing.T) {
	existing := map[string]map[string]bool{}
	for _, k := range components.All() {
		if namesReadByReflection[k.Name] != "" {
			existing[k.Name] = map[string]bool{}
			collectTags(k.Arguments(), existing[k.Name])
			collectTags(k.Exports, existing[k.Name])
		}
	}

	isListed := map[string]bool{}
	for kind, names := range namesReadByReflection {
		for name := range strings.FieldsSeq(names) {
			isListed[name] = true
			if !existing[kind][name] {
				t.Errorf("%s has no %s any more, which try reads", kind, name)
			}
		}
	}

	use := regexp.MustCompile(`(?:Field(?:\[.*?\])?|isSet|rules\.Of)\((?:[^"\n]*, )?"(\w+)"|"(\w+)": +nil`)
	for _, dir := range []string{"trial", "plan", "why"} {
		files, _ := filepath.Glob("../../../try/" + dir + "/*.go")
		if len(files) == 0 {
			t.Errorf("the package %s has moved", dir)
		}

		for _, file := range files {
			code, _ := os.ReadFile(file)
			for _, m := range use.FindAllStringSubmatch(string(code), -1) {
				if name := m[1] + m[2]; !isListed[name] && !strings.HasSuffix(file, "_test.go") {
					t.Errorf("%s reads %s; add it to namesReadByReflection", file, name)
				}
			}
		}
	}
}
