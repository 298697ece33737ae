package convert

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// prometheusOmissionReasons explains the top-level sections that are not converted.
var prometheusOmissionReasons = map[string]string{
	"alerting":    "alerts are sent by the ruler that evaluates the rules, such as Mimir's",
	"rule_files":  "rules are evaluated by a ruler, such as Mimir's: see mimir.rules.kubernetes",
	"remote_read": "a collector does not serve queries",
	"storage":     "a collector stores only its delivery queue",
	"tracing":     "divvy does not trace its own operations",
	"otlp":        "to receive OTLP, add otelcol.receiver.otlp and otelcol.exporter.prometheus",
	"runtime":     "Go's own variables GOGC and GOMEMLIMIT set this",
}

// Prometheus converts the configuration of a Prometheus server or agent. The resulting scrapes have
// clustering enabled, so the nodes of a cluster share the targets. kinds lists the available
// component types.
func Prometheus(from Source, kinds []component.Kind) (Result, error) {
	root, err := parseYAML(from.Name, from.Text)
	if err != nil {
		return Result{}, err
	}

	p := prometheusConverter{writer: newWriter(from, kinds), root: root}
	p.validated = true
	p.applyOmissions(root, from.omitted)
	if err := p.includeFiles(from); err != nil {
		return Result{}, err
	}

	errs := graph.Sort(append(p.errs, validatePrometheus(root, p.lines)...)) // before root is modified

	p.resolveNulls(root)
	for _, n := range listOf(get(root, "global"), get(root, "scrape_configs")) {
		removeUnset(n)
	}
	p.global = get(p.root, "global")
	if p.global == nil {
		p.global = &yaml.Node{Kind: yaml.MappingNode}
	}

	writes := get(p.root, "remote_write")
	if writes == nil || len(writes.Content) == 0 {
		p.addNote(p.root, "there is no remote_write: nothing receives the samples")
	} else {
		p.sink = "prometheus.remote_write.default.receiver"
	}

	for key, value := range mappingPairs(p.root) {
		switch key.Value {
		case "global", "remote_write", "scrape_config_files":
		case "scrape_configs":
			for _, s := range value.Content {
				p.writeJob(s)
			}
		default:
			if reason := prometheusOmissionReasons[key.Value]; reason != "" {
				p.addNote(key, "%s is left out: %s", key.Value, reason)
			} else {
				p.addNote(key, "%s is unknown and left out", key.Value)
			}
		}
	}

	p.noteUnsupportedGlobals()
	if p.sink != "" {
		p.writeRemoteWrite(writes)
	}

	r, err := p.finish()
	r.ArgumentErrors = errs
	return r, err
}

// A prometheusConverter holds the state of one Prometheus conversion.
type prometheusConverter struct {
	*writer
	root, global *yaml.Node
	sink         string // expression for the receiver of samples; "" if there is none
	isCollector  bool   // the jobs belong to the Collector's receiver prometheus
}

// inheritedIfZero are settings for which zero or "" selects the global value or the default.
var inheritedIfZero = []string{
	"scrape_interval", "scrape_timeout", "body_size_limit", "sample_limit", "target_limit", "label_limit",
	"label_name_length_limit", "label_value_length_limit", "scrape_failure_log_file",
	"metric_name_validation_scheme", "metric_name_escaping_scheme", "fallback_scrape_protocol",
}

// removeUnset removes the settings of a job, or the global ones, that Prometheus treats as absent.
func removeUnset(n *yaml.Node) {
	n.Content = withoutZero(n, inheritedIfZero...).Content
}

// noteUnsupportedGlobals reports the global settings that prometheus.scrape does not have.
func (p *prometheusConverter) noteUnsupportedGlobals() {
	known := fieldsOf(p.kinds["prometheus.scrape"])
	for key := range mappingPairs(p.global) {
		name := key.Value
		if name == "external_labels" || hasArgumentFor(known, name) {
			continue
		}
		p.addNote(key, "global > %s has no counterpart and is left out", name)
	}
}

// hasArgumentFor reports whether fields has an argument for a setting, possibly under another name.
func hasArgumentFor(fields map[string]field, setting string) bool {
	return fields[setting].name != "" || fields[renamedSettings[setting]].name != ""
}

// writeRemoteWrite writes one component with all remote write endpoints.
func (p *prometheusConverter) writeRemoteWrite(list *yaml.Node) {
	kind := "prometheus.remote_write"
	p.out.WriteString(p.markOrigin(list) + kind + " \"default\" {\n")

	if labels := get(p.global, "external_labels"); labels != nil && len(labels.Content) > 0 {
		p.out.WriteString("external_labels = {\n")
		for key, value := range mappingPairs(labels) {
			fmt.Fprintf(&p.out, "%q = %s%s,\n", key.Value, p.markOrigin(value), quoteExternalLabel(value.Value))
		}
		p.out.WriteString("}\n")
	}

	endpoint := fieldsOf(p.kinds[kind])["endpoint"]
	for _, e := range list.Content {
		p.out.WriteString(p.markOrigin(e) + "endpoint {\n")
		if get(e, "send_exemplars") == nil {
			p.out.WriteString("send_exemplars = false\n")
		}
		if queue := get(e, "queue_config"); queue == nil || get(queue, "retry_on_http_429") == nil {
			p.out.WriteString("// Unlike Prometheus, divvy retries samples after a 429 response.\n")
		}
		p.writeBody(e, endpoint.t)
		p.out.WriteString("}\n")
	}
	p.out.WriteString("}\n\n")
}

// writeJob writes the discovery, relabelling and scrape components of one job.
func (p *prometheusConverter) writeJob(s *yaml.Node) {
	job := ""
	if n := get(s, "job_name"); n != nil {
		job = n.Value
	}

	s = p.dropZero(s, "scheme")
	p.out.WriteString(p.markOrigin(s))

	kind := "prometheus.scrape"
	label := p.allocateLabel(kind, job)
	targets := p.writeTargets(s, label)
	if rules := get(s, "relabel_configs"); rules != nil && len(rules.Content) > 0 {
		p.noteManualSharding(rules)
		targets = p.writeTargetRules(s, rules, label, job, targets)
	}

	forward := p.sink
	if rules := get(s, "metric_relabel_configs"); rules != nil && len(rules.Content) > 0 {
		fmt.Fprintf(&p.out, "%sprometheus.relabel %q {\nforward_to = [%s]\n", p.markOrigin(rules), label, forward)
		p.writeRules(rules)
		p.out.WriteString("}\n\n")
		forward = "prometheus.relabel." + label + ".receiver"
	}

	fmt.Fprintf(&p.out, "%s%s %q {\ntargets = %s\n%[1]sforward_to = [%[5]s]\n",
		p.markOrigin(s), kind, label, targets, forward)
	done := []string{"static_configs", "relabel_configs", "metric_relabel_configs", "scrape_interval", "scrape_timeout"}
	for key := range mappingPairs(s) {
		if strings.HasSuffix(key.Value, "_sd_configs") {
			done = append(done, key.Value)
		}
	}

	interval, timeout := p.getIntervalAndTimeout(s)
	fmt.Fprintf(&p.out, "%sscrape_interval = %s\n%sscrape_timeout = %s\n%s",
		p.markSetting(s, "scrape_interval"), p.quote(formatDuration(interval)),
		p.markSetting(s, "scrape_timeout"), p.quote(formatDuration(timeout)),
		p.markOrigin(s))
	if p.getSetting(s, "metric_name_validation_scheme") == "" {
		p.out.WriteString("metric_name_validation_scheme = \"utf8\"\n")
	}
	if p.isCollector {
		p.out.WriteString("honor_metadata = true\n")
	} else if p.getSetting(s, "fallback_scrape_protocol") == "" {
		p.out.WriteString("scrape_fallback_protocol = \"\"\n")
	}

	p.writeBody(s, p.kinds[kind], done...)
	p.writeInheritedSettings(s, done)
	if !p.isCollector || !isNodeLocal(s) {
		p.out.WriteString("clustering {\nenabled = true\n}\n")
	}
	p.out.WriteString("}\n\n")
}

// writeInheritedSettings writes the global settings that the job does not override.
func (p *prometheusConverter) writeInheritedSettings(s *yaml.Node, done []string) {
	known := fieldsOf(p.kinds["prometheus.scrape"])
	if get(s, "metric_name_validation_scheme") != nil { // the job's scheme determines the escaping
		done = append(slices.Clone(done), "metric_name_escaping_scheme")
	}

	rest := &yaml.Node{Kind: yaml.MappingNode}
	for key, value := range mappingPairs(p.global) {
		if hasArgumentFor(known, key.Value) && get(s, key.Value) == nil {
			rest.Content = append(rest.Content, key, value)
		}
	}

	p.writeBody(rest, p.kinds["prometheus.scrape"], done...)
}

// getSetting returns a setting of the job, or else its global value, or "".
func (p *prometheusConverter) getSetting(s *yaml.Node, name string) string {
	if v := cmp.Or(get(s, name), get(p.global, name)); v != nil {
		return v.Value
	}
	return ""
}

// markSetting returns the origin marker of a job's or global setting, or of the job if it is unset.
func (p *prometheusConverter) markSetting(s *yaml.Node, name string) string {
	return p.markOrigin(cmp.Or(get(s, name), get(p.global, name), s))
}

// getIntervalAndTimeout returns a job's effective values. An inherited timeout is capped at the
// interval.
func (p *prometheusConverter) getIntervalAndTimeout(s *yaml.Node) (interval, timeout string) {
	interval = p.getSetting(s, "scrape_interval")
	if interval == "" {
		interval = "1m"
	}

	timeout = p.getSetting(s, "scrape_timeout")
	if timeout == "" {
		timeout = "10s" // or the global interval, if that is shorter
		d, err := model.ParseDuration(getText(p.global, "scrape_interval", "1m"))
		if err == nil && time.Duration(d) < 10*time.Second {
			timeout = d.String()
		}
	}

	i, err1 := model.ParseDuration(interval)
	t, err2 := model.ParseDuration(timeout)
	exceedsInterval := err1 == nil && err2 == nil && t > i
	if exceedsInterval && get(s, "scrape_timeout") == nil {
		timeout = i.String()
	}
	return interval, timeout
}

// writeTargetRules writes the relabelling rules for targets, and returns the expression for their
// output. Prometheus sets some target labels before relabelling, but prometheus.scrape sets them
// afterwards, so extra rules first set the labels that the job's rules read.
func (p *prometheusConverter) writeTargetRules(s, rules *yaml.Node, label, job, targets string) string {
	fmt.Fprintf(&p.out, "%sdiscovery.relabel %q {\ntargets = %s\n", p.markOrigin(rules), label, targets)

	interval, timeout := p.getIntervalAndTimeout(s)
	given := map[string]string{
		"job":                 job,
		"__scheme__":          getText(s, "scheme", "http"),
		"__metrics_path__":    getText(s, "metrics_path", "/metrics"),
		"__scrape_interval__": interval,
		"__scrape_timeout__":  timeout,
	}
	if params := get(s, "params"); params != nil {
		for key, value := range mappingPairs(params) {
			if len(value.Content) > 0 {
				given["__param_"+key.Value] = value.Content[0].Value
			}
		}
	}

	for _, name := range listReadLabels(rules, slices.Sorted(maps.Keys(given))) {
		if value, ok := given[name]; ok {
			fmt.Fprintf(&p.out, "rule {\nsource_labels = [%q]\nregex = \"\"\ntarget_label = %[1]q\nreplacement = %s\n}\n",
				name, p.quoteReplacement(value))
		}
	}

	p.writeRules(rules)
	p.out.WriteString("}\n\n")
	return "discovery.relabel." + label + ".output"
}

// quoteReplacement returns an expression for the replacement of a rule that sets a label to text.
func (p *prometheusConverter) quoteReplacement(text string) string {
	expression := p.quote(text)
	if _, err := strconv.Unquote(expression); err == nil {
		return strings.ReplaceAll(expression, "$", "$$")
	}
	return fmt.Sprintf(`string.replace(%s, "$", "$$")`, expression)
}

// noteManualSharding reports hashmod rules that divide the targets among several servers.
func (p *prometheusConverter) noteManualSharding(rules *yaml.Node) {
	hashes := map[string]int{} // lines of hashmod rules, by target label
	for _, r := range rules.Content {
		switch action := strings.ToLower(getText(r, "action", "replace")); action {
		case "hashmod":
			hashes[getText(r, "target_label", "")] = r.Line
		case "keep", "drop", "keepequal", "dropequal":
			for _, label := range listOf(get(r, "source_labels")) {
				if line := hashes[label.Value]; line > 0 {
					p.addNote(r, "this %s and the hashmod in %s leave targets to other servers: "+
						"remove both rules, since the nodes of a cluster share all targets",
						action, p.lines.formatLocation(line, r.Line))
				}
			}
		}
	}
}

// getText returns the value of a setting, or fallback if it is absent.
func getText(s *yaml.Node, name, fallback string) string {
	if v := get(s, name); v != nil {
		return v.Value
	}
	return fallback
}

// listReadLabels returns the labels among candidates that rules read, each once.
func listReadLabels(rules *yaml.Node, candidates []string) (names []string) {
	add := func(name string) {
		if slices.Contains(candidates, name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	for _, r := range rules.Content {
		for _, n := range listOf(get(r, "source_labels")) {
			add(n.Value)
		}

		switch strings.ToLower(getText(r, "action", "replace")) {
		case "keepequal", "dropequal":
			add(getText(r, "target_label", ""))
		case "labelmap":
			for _, name := range candidates {
				if matches, _ := regexp.MatchString("^(?s:"+getText(r, "regex", ".*")+")$", name); matches {
					add(name)
				}
			}
		}
	}
	return names
}
