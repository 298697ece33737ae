package convert

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// promtailOmissionReasons explains the top-level sections that are not converted.
var promtailOmissionReasons = map[string]string{
	"server":  "flags of divvy run set the address and the level of its log",
	"tracing": "divvy does not trace its own operations",
	"options": "divvy has none",
}

// Promtail settings that are handled individually. The lists follow Promtail's documentation.
var (
	promtailSettings = []string{
		"global", "server", "client", "clients", "positions", "scrape_configs", "limits_config", "target_config",
		"options", "tracing",
	}
	promtailJob = []string{
		"job_name", "pipeline_stages", "relabel_configs", "encoding", "decompression", "static_configs",
		"journal", "syslog", "loki_push_api", "windows_events", "gcplog", "azure_event_hub", "azure_event_hubs",
		"kafka", "gelf", "cloudflare", "heroku_drain",
	}
	promtailLimits = map[string]string{
		"readline_rate":          "stage.limit",
		"readline_burst":         "stage.limit",
		"readline_rate_enabled":  "stage.limit",
		"readline_rate_drop":     "stage.limit",
		"max_line_size":          "stage.drop with longer_than",
		"max_line_size_truncate": "stage.truncate",
		"max_streams":            "the receiver's own limit",
	}
)

// Promtail converts a Promtail configuration. File and journal sources resume from Promtail's
// positions. Paths stay relative to the working directory, as in Promtail. kinds lists the
// available component types.
func Promtail(from Source, kinds []component.Kind) (Result, error) {
	root, err := parseYAML(from.Name, from.Text)
	if err != nil {
		return Result{}, err
	}
	if get(root, "scrape_configs") == nil && get(root, "clients") == nil {
		return Result{}, errors.New("this is not a Promtail configuration: it has neither scrape_configs nor clients")
	}

	from.Dir = ""
	p := promtailConverter{writer: newWriter(from, kinds), root: root, positions: "/var/log/positions.yaml"}
	p.applyOmissions(root, from.omitted)
	p.resolveNulls(root)
	p.configureExpansion()

	p.checkKind(root, yaml.SequenceNode, "scrape_configs")
	p.checkKind(root, yaml.MappingNode, "positions", "target_config", "limits_config")
	if saved := get(get(root, "positions"), "filename"); saved != nil {
		p.positions = saved.Value
	}

	clients := listOf(get(root, "clients"))
	if client := get(root, "client"); client != nil && len(client.Content) > 0 {
		clients = append(listOf(client), clients...)
	}
	if len(clients) == 0 {
		p.addNote(root, "there are no clients: nothing receives the lines")
	}
	for range clients {
		p.sinks = append(p.sinks, "loki.write."+p.allocateLabel("loki.write", "default")+".receiver")
	}

	for key, value := range mappingPairs(root) {
		switch key.Value {
		case "client", "clients", "positions", "target_config", "global":
		case "limits_config":
			p.noteLimits(value)
		case "scrape_configs":
			for _, s := range value.Content {
				if value.Kind == yaml.SequenceNode {
					p.writeJob(s)
				}
			}
		default:
			if reason := promtailOmissionReasons[key.Value]; reason != "" {
				p.addNote(key, "%s is left out: %s", key.Value, reason)
			} else {
				p.reportUnknown(key, promtailSettings, "%s is unknown and left out", key.Value)
			}
		}
	}

	p.checkKeys(get(root, "positions"), "filename", "sync_period", "ignore_invalid_yaml")
	p.checkKeys(get(root, "target_config"), "sync_period", "stdin")
	p.noteIgnoredSettings()
	p.checkKeys(get(root, "global"), "file_watch_config")

	for i, c := range clients {
		p.writeClient(c, strings.Split(p.sinks[i], ".")[2])
	}
	return p.finish()
}

// listOf returns nodes with each sequence replaced by its items. It skips nil nodes.
func listOf(nodes ...*yaml.Node) (all []*yaml.Node) {
	for _, n := range nodes {
		switch {
		case n == nil:
		case n.Kind == yaml.SequenceNode:
			all = append(all, n.Content...)
		default:
			all = append(all, n)
		}
	}
	return all
}

// A promtailConverter holds the state of one Promtail conversion.
type promtailConverter struct {
	*writer
	root      *yaml.Node
	sinks     []string // receivers of all clients
	positions string   // path of Promtail's positions file
}

// noteIgnoredSettings reports valid settings of positions and target_config that have no effect.
func (p *promtailConverter) noteIgnoredSettings() {
	for key := range mappingPairs(get(p.root, "positions")) {
		if key.Value == "sync_period" || key.Value == "ignore_invalid_yaml" {
			p.addNote(key, "positions > %s is left out: divvy saves positions in its own storage", key.Value)
		}
	}

	if stdin := get(get(p.root, "target_config"), "stdin"); !isFalse(stdin) {
		p.addNote(stdin, "target_config > stdin is left out: divvy does not read logs from standard input")
	}
}

// isFalse reports whether a boolean setting is absent or false. A variable may be true.
func isFalse(n *yaml.Node) bool {
	var value bool
	return n == nil || (n.Decode(&value) == nil && !value)
}

// noteLimits reports the replacement for each setting of limits_config.
func (p *promtailConverter) noteLimits(n *yaml.Node) {
	for key := range mappingPairs(n) {
		if use := promtailLimits[key.Value]; use != "" {
			p.addNote(key, "limits_config > %s is left out: use %s", key.Value, use)
		} else {
			known := slices.Collect(maps.Keys(promtailLimits))
			p.reportUnknown(key, known, "limits_config > %s is unknown and left out", key.Value)
		}
	}
}

// writeClient writes a separate loki.write for a client, because each has its own external labels.
func (p *promtailConverter) writeClient(n *yaml.Node, label string) {
	n = p.dropZero(n, "batchwait", "batchsize", "timeout")

	kind := p.kinds["loki.write"]
	fmt.Fprintf(&p.out, "%sloki.write %q {\nendpoint {\n", p.markOrigin(n), label)
	endpoint := fieldsOf(kind)["endpoint"].t
	p.writeBody(n, endpoint,
		"external_labels", "batchwait", "batchsize", "timeout", "backoff_config", "drop_rate_limited_batches")
	p.writeRenamed(n, endpoint, map[string]string{"batchwait": "batch_wait", "timeout": "remote_timeout"})

	backoff := p.dropZero(get(n, "backoff_config"), "min_period", "max_period")
	p.writeRenamed(backoff, endpoint, map[string]string{
		"min_period":  "min_backoff_period",
		"max_period":  "max_backoff_period",
		"max_retries": "max_backoff_retries",
	})
	p.checkKeys(backoff, "min_period", "max_period", "max_retries")

	if size := get(n, "batchsize"); size != nil {
		fmt.Fprintf(&p.out, "%sbatch_size = %s\n", p.markOrigin(size), p.quote(size.Value+"B"))
	}
	if drop := get(n, "drop_rate_limited_batches"); !isFalse(drop) {
		retry := "!" + p.formatUnmarked(drop, reflect.TypeFor[bool]())
		if retry == "!true" {
			retry = "false"
		}
		fmt.Fprintf(&p.out, "%sretry_on_http_429 = %s\n", p.markOrigin(drop), retry)
	}
	p.out.WriteString("}\n")

	if labels := get(n, "external_labels"); labels != nil {
		fmt.Fprintf(&p.out, "external_labels = %s\n", p.formatValue(labels, fieldsOf(kind)["external_labels"].t))
	}
	p.out.WriteString("}\n\n")
}

// writeRenamed writes the settings of n that are in names, as the mapped arguments of type t.
func (p *promtailConverter) writeRenamed(n *yaml.Node, t reflect.Type, names map[string]string) {
	renamed := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range mappingPairs(n) {
		if name := names[key.Value]; name != "" {
			renamed.Content = append(renamed.Content, newScalar(name, key), value)
		}
	}
	p.writeBody(renamed, t)
}
