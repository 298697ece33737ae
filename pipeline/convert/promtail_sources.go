package convert

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// writeJob writes the sources and pipeline stages of one job.
func (p *promtailConverter) writeJob(s *yaml.Node) {
	job := "job"
	if n := get(s, "job_name"); n != nil {
		job = n.Value
	}

	forward := "[" + strings.Join(p.sinks, ", ") + "]"
	if stages := get(s, "pipeline_stages"); stages != nil && len(stages.Content) > 0 {
		label := p.allocateLabel("loki.process", job)
		fmt.Fprintf(&p.out, "%sloki.process %q {\nforward_to = %s\n", p.markOrigin(stages), label, forward)
		p.writeStages(stages)
		p.out.WriteString("}\n\n")
		forward = "[loki.process." + label + ".receiver]"
	}

	p.out.WriteString(p.markOrigin(s))
	p.noteExtraSources(s)

	files := false
	for key, value := range mappingPairs(s) {
		switch name := key.Value; {
		case name == "job_name", name == "pipeline_stages", name == "relabel_configs",
			name == "encoding", name == "decompression":
		case name == "docker_sd_configs":
			for _, item := range value.Content {
				p.writeDocker(s, item, job, forward)
			}
		case name == "static_configs", strings.HasSuffix(name, "_sd_configs"):
			files = true
		case name == "journal":
			p.writeJournal(s, value, job, forward)
		case name == "syslog":
			p.writeSyslog(s, value, job, forward)
		case name == "loki_push_api":
			p.writePushAPI(s, value, job, forward)
		case name == "kafka", name == "azure_event_hubs":
			p.writeKafka(s, name, job, forward)
		case name == "heroku_drain":
			p.writeHeroku(s, value, job, forward)
		case name == "gelf":
			p.writeGELF(s, value, job, forward)
		default:
			known := append(p.listDiscoverySettings(), promtailJob...)
			p.reportUnknown(key, known, "%s has no counterpart and is left out", name)
		}
	}

	if files {
		p.writeFileSource(s, job, forward)
	}
}

// sourcePrecedence lists the sources besides files in the order in which Promtail looks for them.
var sourcePrecedence = []string{"journal", "syslog", "loki_push_api", "gelf", "docker_sd_configs"}

// noteExtraSources reports the sources of a job that Promtail ignores. It reads one type of source
// for each job, and prefers files.
func (p *promtailConverter) noteExtraSources(s *yaml.Node) {
	first := ""
	for key, value := range mappingPairs(s) {
		discoversFiles := strings.HasSuffix(key.Value, "_sd_configs") && key.Value != "docker_sd_configs"
		isFiles := key.Value == "static_configs" || discoversFiles
		if isFiles && len(value.Content) > 0 {
			first = cmp.Or(first, key.Value)
		}
	}

	for _, name := range sourcePrecedence {
		switch source := get(s, name); {
		case len(listOf(source)) == 0:
		case first == "":
			first = name
		default:
			p.addNote(source, "%s is read here, but Promtail reads only %s in this job: "+
				"remove it unless you want its lines", name, first)
		}
	}
}

// writeFileSource writes the components that discover and tail a job's files.
func (p *promtailConverter) writeFileSource(s *yaml.Node, job, forward string) {
	discovery := withoutKeys(s, "docker_sd_configs")
	for _, g := range listOf(get(discovery, "static_configs")) {
		if len(listOf(get(g, "targets"))) == 0 { // Promtail defaults to localhost
			g.Content = withSetting(g, "targets", newScalar("localhost", g)).Content
		}
	}
	targets := p.relabelTargets(s, job, p.writeTargets(discovery, job))

	match := p.allocateLabel("local.file_match", job)
	fmt.Fprintf(&p.out, "local.file_match %q {\npath_targets = %s\n", match, targets)
	if period := get(p.dropZero(get(p.root, "target_config"), "sync_period"), "sync_period"); period != nil {
		fmt.Fprintf(&p.out, "%ssync_period = %s\n", p.markOrigin(period), p.quote(formatDuration(period.Value)))
	}
	p.out.WriteString("}\n\n")

	p.openSource("loki.source.file", job, forward)
	fmt.Fprintf(&p.out, "targets = local.file_match.%s.targets\nlegacy_positions_file = %s\n",
		match, p.quote(p.positions))

	own := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range mappingPairs(s) {
		decompresses := key.Value == "decompression" && !isFalse(get(value, "enabled"))
		if key.Value == "encoding" || decompresses {
			own.Content = append(own.Content, key, value)
		}
	}
	p.writeBody(own, p.kinds["loki.source.file"])

	if watch := get(get(p.root, "global"), "file_watch_config"); watch != nil {
		block := fieldsOf(p.kinds["loki.source.file"])["file_watch"]
		p.writeFieldBlocks(block, p.dropZero(watch, "min_poll_frequency", "max_poll_frequency"))
	}
	p.out.WriteString("}\n\n")
}

// writeDocker writes a source of container logs. The source applies the rules itself, because only it
// sets __meta_docker_container_log_stream.
func (p *promtailConverter) writeDocker(s, discovery *yaml.Node, job, forward string) {
	targets := p.writeDiscovery("docker", job, discovery)
	rules := p.writeRuleSet(s, job, "")

	p.openSource("loki.source.docker", job, forward)
	fmt.Fprintf(&p.out, "targets = %s\n", targets)
	if rules != "" {
		fmt.Fprintf(&p.out, "relabel_rules = %s\n", rules)
	}
	if host := get(discovery, "host"); host != nil {
		fmt.Fprintf(&p.out, "host = %s\n", p.formatString(host))
	}

	block := fieldsOf(p.kinds["loki.source.docker"])["http_client_config"]
	client := &yaml.Node{Kind: yaml.MappingNode}
	known := fieldsOf(block.t)
	for key, value := range mappingPairs(discovery) {
		if _, ok := known[key.Value]; ok {
			client.Content = append(client.Content, key, value)
		}
	}

	if len(client.Content) > 0 {
		notes := p.notes // discovery.docker has reported the same settings
		p.writeFieldBlocks(block, client)
		p.notes = notes
	}
	p.out.WriteString("}\n\n")
}

// writeJournal writes a systemd journal source. divvy sets the job label to the component ID, so
// rules restore Promtail's value.
func (p *promtailConverter) writeJournal(s, n *yaml.Node, job, forward string) {
	name := &yaml.Node{Kind: yaml.MappingNode}
	if label := get(get(n, "labels"), "job"); label != nil {
		name.Content = []*yaml.Node{newScalar("job", label), label}
	}
	rules := p.writeRuleSet(s, job, p.formatLabelRules(name))

	p.openSource("loki.source.journal", job, forward)
	fmt.Fprintf(&p.out, "relabel_rules = %s\n", rules)

	n = withoutZero(n, "max_age")
	p.writeRenamed(n, p.kinds["loki.source.journal"], map[string]string{
		"json":    "format_as_json",
		"max_age": "max_age",
		"path":    "path",
		"matches": "matches",
		"labels":  "labels",
	})
	p.checkKeys(n, "json", "max_age", "path", "matches", "labels")
	fmt.Fprintf(&p.out, "legacy_position {\nfile = %s\nname = %s\n}\n}\n\n", p.quote(p.positions), p.quote(job))
}

// formatLabelRules returns rules that set the given labels and drop divvy's default job label.
func (p *promtailConverter) formatLabelRules(list *yaml.Node) string {
	var out strings.Builder
	if get(list, "job") == nil {
		out.WriteString("rule {\naction = \"labeldrop\"\nregex = \"job\"\n}\n")
	}

	for name, value := range mappingPairs(list) {
		replacement := p.quote(value.Value)
		if _, err := strconv.Unquote(replacement); err == nil {
			replacement = strings.ReplaceAll(replacement, "$", "$$")
		} else {
			replacement = fmt.Sprintf(`string.replace(%s, "$", "$$")`, replacement)
		}
		fmt.Fprintf(&out, "rule {\ntarget_label = %q\nreplacement = %s\n}\n", name.Value, replacement)
	}
	return out.String()
}

// writeGELF writes a source that listens for GELF messages.
func (p *promtailConverter) writeGELF(s, n *yaml.Node, job, forward string) {
	rules := p.writeRuleSet(s, job, p.formatLabelRules(get(n, "labels")))
	p.openSource("loki.source.gelf", job, forward)
	fmt.Fprintf(&p.out, "relabel_rules = %s\n", rules)
	p.writeBody(withoutKeys(withoutZero(n, "listen_address"), "labels"), p.kinds["loki.source.gelf"])
	p.out.WriteString("}\n\n")
}

// writeSyslog writes a source that listens for syslog.
func (p *promtailConverter) writeSyslog(s, n *yaml.Node, job, forward string) {
	p.openWithRules(s, "loki.source.syslog", job, forward)
	n = withoutUnusedTLS(withoutZero(n, "listen_protocol", "idle_timeout", "syslog_format"), "tls_config")

	listener := fieldsOf(p.kinds["loki.source.syslog"])["listener"].t
	p.out.WriteString("listener {\n")
	p.writeRenamed(n, listener, map[string]string{"listen_address": "address", "listen_protocol": "protocol"})
	p.writeBody(withoutKeys(n, "listen_address", "listen_protocol"), listener)
	p.out.WriteString("}\n}\n\n")
}

// withoutUnusedTLS returns a server's settings without the TLS block name if that has no
// certificate, key or CA. Promtail then listens without TLS.
func withoutUnusedTLS(n *yaml.Node, name string) *yaml.Node {
	for _, setting := range []string{"cert", "cert_file", "key", "key_file", "ca", "ca_file"} {
		if getText(get(n, name), setting, "") != "" {
			return n
		}
	}
	return withoutKeys(n, name)
}

// serverNames are HTTP server settings that have another name in the language.
var serverNames = map[string]string{"tls_config": "tls", "listen_conn_limit": "conn_limit"}

// writePushAPI writes a source that serves Loki's push API.
func (p *promtailConverter) writePushAPI(s, n *yaml.Node, job, forward string) {
	kind := p.kinds["loki.source.api"]
	p.openWithRules(s, "loki.source.api", job, forward)
	p.writeBody(n, kind, "server", "max_send_msg_size")
	if size := get(n, "max_send_msg_size"); size != nil && !isZero(size) {
		fmt.Fprintf(&p.out, "%smax_send_message_size = %s\n", p.markOrigin(size), p.quote(size.Value+"B"))
	}
	p.writeServer(n, kind, "loki_push_api")
}

// writeServer writes the setting server of the source with the given name, and ends the source.
func (p *promtailConverter) writeServer(n *yaml.Node, kind reflect.Type, source string) {
	server := withoutUnusedTLS(cmp.Or(get(n, "server"), &yaml.Node{}), "http_tls_config")
	server = withoutZero(server, "graceful_shutdown_timeout",
		"http_server_read_timeout", "http_server_write_timeout", "http_server_idle_timeout")
	p.writeRenamed(server, kind, map[string]string{"graceful_shutdown_timeout": "graceful_shutdown_timeout"})

	http := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range mappingPairs(withoutKeys(server, "graceful_shutdown_timeout")) {
		if key.Value == "http_path_prefix" {
			p.addNote(key, "server > http_path_prefix is left out: remove the prefix from the URLs of senders")
		} else if name, ok := strings.CutPrefix(key.Value, "http_"); ok {
			http.Content = append(http.Content, newScalar(cmp.Or(serverNames[name], name), key), value)
		} else {
			p.addNote(key, "server > %s is left out: logs are received only over HTTP", key.Value)
		}
	}
	if get(http, "listen_port") == nil {
		p.addNote(n, "%s has no http_listen_port: divvy listens on port 8080, which is not Promtail's default", source)
	}

	p.out.WriteString("http {\n")
	p.writeBody(http, fieldsOf(kind)["http"].t)
	p.out.WriteString("}\n}\n\n")
}

// openSource writes the start of a source block. The caller closes the block.
func (p *promtailConverter) openSource(kind, job, forward string) {
	fmt.Fprintf(&p.out, "%s %q {\nforward_to = %s\n", kind, p.allocateLabel(kind, job), forward)
}

// openWithRules is like openSource for a source that applies the job's relabelling rules itself.
func (p *promtailConverter) openWithRules(s *yaml.Node, kind, job, forward string) {
	rules := p.writeRuleSet(s, job, "")
	p.openSource(kind, job, forward)
	if rules != "" {
		fmt.Fprintf(&p.out, "relabel_rules = %s\n", rules)
	}
}

// hostRule keeps the targets whose __host__ is empty or the name of this machine.
const hostRule = `rule {
source_labels = ["__host__"]
regex = "|\\Q" + coalesce(sys.env("HOSTNAME"), constants.hostname) + "\\E"
action = "keep"
}
`

// needsHostRule reports whether the file targets of a job can have the label __host__.
// Kubernetes jobs get a note instead: the host name of a pod is not the name of its node, so
// the rule would drop every target unless HOSTNAME is overridden.
func (p *promtailConverter) needsHostRule(s *yaml.Node) bool {
	var mention *yaml.Node
	for _, n := range listOf(get(s, "static_configs"), get(s, "relabel_configs")) {
		mention = cmp.Or(mention, get(get(n, "labels"), "__host__"))
		if getText(n, "target_label", "") == "__host__" {
			mention = cmp.Or(mention, n)
		}
	}

	if len(listOf(get(s, "kubernetes_sd_configs"))) == 0 {
		return mention != nil || len(listOf(get(s, "file_sd_configs"), get(s, "http_sd_configs"))) > 0
	}
	if mention != nil {
		p.addNote(mention, "__host__ has no effect in a Kubernetes job: divvy reads the files that exist on its node; "+
			"to watch only that node's pods, add a selector for spec.nodeName")
	}
	return false
}

// relabelTargets writes the rules of a job, and returns the expression for the file targets that
// they keep.
func (p *promtailConverter) relabelTargets(s *yaml.Node, job, targets string) string {
	rules := listOf(get(s, "relabel_configs"))
	byHost := p.needsHostRule(s)
	if len(rules) == 0 && !byHost {
		return targets
	}

	label := p.allocateLabel("discovery.relabel", job)
	fmt.Fprintf(&p.out, "discovery.relabel %q {\ntargets = %s\n", label, targets)
	for _, rule := range rules {
		p.writeRules(rule)
	}
	if byHost {
		p.out.WriteString(p.markOrigin(s) + hostRule)
	}
	p.out.WriteString("}\n\n")
	return "discovery.relabel." + label + ".output"
}

// writeRuleSet writes first and then the job's rules, for a source that applies them to log lines.
// It returns the expression for the rules, or "" if there are none.
func (p *promtailConverter) writeRuleSet(s *yaml.Node, job, first string) string {
	rules := get(s, "relabel_configs")
	if rules == nil && first == "" {
		return ""
	}

	label := p.allocateLabel("loki.relabel", job)
	fmt.Fprintf(&p.out, "loki.relabel %q {\nforward_to = []\n%s", label, first)
	if rules != nil {
		p.writeRules(rules)
	}
	p.out.WriteString("}\n\n")
	return "loki.relabel." + label + ".rules"
}

// newScalar returns a scalar node with the position of at.
func newScalar(text string, at *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: text, Line: at.Line, Column: at.Column}
}

// withSetting returns a copy of a mapping in which name has the given value.
func withSetting(n *yaml.Node, name string, value *yaml.Node) *yaml.Node {
	out := withoutKeys(n, name)
	out.Content = append(out.Content, newScalar(name, value), value)
	return out
}

// onlyKeys returns a copy of a mapping with only the named keys.
func onlyKeys(n *yaml.Node, names ...string) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode, Line: n.Line, Column: n.Column}
	for key, value := range mappingPairs(n) {
		if slices.Contains(names, key.Value) {
			out.Content = append(out.Content, key, value)
		}
	}
	return out
}

// withoutKeys returns a copy of a mapping without the named keys.
func withoutKeys(n *yaml.Node, names ...string) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode, Line: n.Line, Column: n.Column}
	for key, value := range mappingPairs(n) {
		if !slices.Contains(names, key.Value) {
			out.Content = append(out.Content, key, value)
		}
	}
	return out
}
