package convert

import (
	"slices"

	"go.yaml.in/yaml/v3"
)

// Prometheus and Promtail decode a null, such as a commented-out value, as the zero value of the
// setting, not as its default. These tables list the settings for which the two differ.
var (
	// zeroValues are written in place of a null.
	zeroValues = map[string]string{
		"regex":                  "",
		"replacement":            "",
		"separator":              "",
		"tag_separator":          "",
		"honor_timestamps":       "false",
		"enable_compression":     "false",
		"follow_redirects":       "false",
		"enable_http2":           "false",
		"allow_stale":            "false",
		"match_first_network":    "false",
		"send":                   "false",
		"max_retries":            "0",
		"retry_on_http_429":      "false",
		"send_native_histograms": "false",
	}
	// defaultedSettings have no useful zero value. They get their default and a note.
	defaultedSettings = []string{
		"metrics_path", "scheme", "port", "refresh_interval", "host_networking_host", "namespace", "region", "environment",
		"server", "fetch_timeout", "version", "entitlement", "request_concurrency",
		"remote_timeout", "protobuf_message",
		"queue_config", "capacity", "min_shards", "max_shards", "max_samples_per_send", "batch_send_deadline",
		"min_backoff", "max_backoff", "metadata_config", "send_interval",
		"batchwait", "batchsize", "timeout", "backoff_config", "min_period", "max_period",
	}
)

// userMaps are mappings whose keys the user chooses. A null in them is an empty value.
var userMaps = []string{
	"labels", "external_labels", "params", "headers", "endpoint_params", "proxy_connect_header",
	"expressions", "mapping", "static_labels", "structured_metadata", "custom_lookups",
}

// A nullResolver replaces or removes nulls, so that the conversion needs no checks for them.
type nullResolver struct {
	*writer
	seen map[*yaml.Node]bool
}

// resolveNulls gives each null below root the meaning that it has in the original program.
func (w *writer) resolveNulls(root *yaml.Node) {
	nullResolver{w, map[*yaml.Node]bool{}}.resolveSetting(root, "", false)
}

// resolveSetting changes n, which is the value of the setting name or an item of it. In a pipeline
// stage, a null setting is the same as an absent one.
func (r nullResolver) resolveSetting(n *yaml.Node, name string, inStage bool) {
	if r.seen[n] || n.Kind == yaml.ScalarNode {
		return
	}
	r.seen[n] = true

	var kept []*yaml.Node
	if n.Kind == yaml.SequenceNode {
		for _, item := range n.Content {
			if item.Tag != "!!null" {
				r.resolveSetting(item, name, inStage)
				kept = append(kept, item)
			} else if name == "source_labels" { // the separator remains
				kept = append(kept, newScalar("", item))
			}
		}
	}

	isStage := name == "pipeline_stages" || name == "stages"
	for key, value := range mappingPairs(n) {
		zero, hasZero := zeroValues[key.Value]
		switch {
		case value.Tag != "!!null":
			r.resolveSetting(value, key.Value, inStage || isStage)
			kept = append(kept, key, value)
		case isStage || slices.Contains(userMaps, name):
			empty := newScalar("", value)
			empty.Tag = "!!null"
			kept = append(kept, key, empty)
		case inStage, name == "": // the sections of a file have no defaults of their own
		case hasZero:
			kept = append(kept, key, newScalar(zero, value))
		case slices.Contains(defaultedSettings, key.Value):
			r.addNote(key,
				"%s has no value: the result uses the default, where the original uses zero or an empty value",
				key.Value)
		}
	}

	n.Content = kept
}
