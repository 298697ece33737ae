package convert

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
	"go.yaml.in/yaml/v3"
)

// writeScrapes writes the jobs of the Collector's receiver prometheus.
func (c *otelcolConverter) writeScrapes(in *instance) {
	root := cmp.Or(getSet(in.settings, "config"), &yaml.Node{Kind: yaml.MappingNode})
	c.resolveNulls(root)
	c.checkSettings(root, "receiver.prometheus config", "global", "scrape_configs", "scrape_config_files")
	c.checkKind(root, yaml.SequenceNode, "scrape_configs", "scrape_config_files")

	p := &prometheusConverter{
		writer:      c.writer,
		root:        root,
		global:      c.readGlobals(in, root),
		sink:        in.kind + "." + in.label + ".receiver",
		isCollector: true,
	}
	p.writeExternalLabels(in.label)

	c.strict = true
	c.keepsPaths = true
	for _, job := range listOf(getSet(root, "scrape_configs")) {
		c.writeCollectorJob(p, job)
	}

	c.keepsPaths = false
	for _, job := range c.readJobFiles(p) {
		c.writeCollectorJob(p, job)
	}
	c.strict = false
}

// readGlobals returns the settings that apply to all jobs of a receiver. It removes those that are
// outside config from the receiver.
func (c *otelcolConverter) readGlobals(in *instance, root *yaml.Node) *yaml.Node {
	global := cmp.Or(getSet(root, "global"), &yaml.Node{Kind: yaml.MappingNode})
	c.checkSettings(global, "receiver.prometheus config global", globalScrapeSettings...)
	global = withoutZero(onlyKeys(global, globalScrapeSettings...), inheritedIfZero...)

	const extra = "report_extra_scrape_metrics" // of earlier versions
	if value := getSet(in.settings, extra); value != nil {
		global = withSetting(global, "extra_scrape_metrics", value)
		in.settings.Content = withoutKeys(in.settings, extra).Content
	}
	return global
}

// globalScrapeSettings are the global settings of Prometheus that affect scrapes.
var globalScrapeSettings = []string{
	"external_labels", "scrape_interval", "scrape_timeout", "scrape_protocols", "scrape_failure_log_file",
	"body_size_limit", "sample_limit", "target_limit", "label_limit", "label_name_length_limit",
	"label_value_length_limit", "metric_name_validation_scheme", "metric_name_escaping_scheme",
	"scrape_native_histograms", "convert_classic_histograms_to_nhcb", "always_scrape_classic_histograms",
	"extra_scrape_metrics",
}

// writeExternalLabels writes rules for the external labels, and makes them the sink of all jobs.
// Unlike Prometheus, the Collector replaces a label that a series already has.
func (p *prometheusConverter) writeExternalLabels(label string) {
	p.checkKind(p.global, yaml.MappingNode, "external_labels")
	labels := get(p.global, "external_labels")
	if labels == nil || len(labels.Content) == 0 {
		return
	}

	// A job's rules have the label of its scrape.
	label = p.allocateLabel("prometheus.scrape", label+"_external_labels")
	fmt.Fprintf(&p.out, "%sprometheus.relabel %q {\nforward_to = [%s]\n", p.markOrigin(labels), label, p.sink)
	for name, value := range mappingPairs(labels) {
		fmt.Fprintf(&p.out, "%srule {\ntarget_label = %q\nreplacement = %s\n}\n",
			p.markOrigin(name), name.Value, p.quoteReplacement(value.Value))
	}
	p.out.WriteString("}\n\n")

	p.sink = "prometheus.relabel." + label + ".receiver"
}

// readJobFiles returns the jobs from scrape_config_files.
func (c *otelcolConverter) readJobFiles(p *prometheusConverter) []*yaml.Node {
	for _, pattern := range listOf(get(p.root, "scrape_config_files")) {
		if c.source.Files == nil || collectorReference.MatchString(pattern.Value) {
			c.addError(pattern, "scrape_config_files: cannot read %q during the conversion; "+
				"use a path without variables, or move the jobs to scrape_configs", pattern.Value)
			return nil
		}
	}

	jobs, err := p.readIncludedJobs(c.source, ".")
	if syntaxErrors, ok := errors.AsType[diag.Diagnostics](err); ok {
		c.errs = append(c.errs, syntaxErrors...)
	}

	// The Collector does not expand references in these files.
	list := &yaml.Node{Kind: yaml.SequenceNode, Content: jobs}
	walkNodes(list, map[*yaml.Node]bool{}, func(n *yaml.Node) { n.Value = strings.ReplaceAll(n.Value, "$", "$$") })
	c.resolveNulls(withSetting(&yaml.Node{}, "scrape_configs", list))
	return list.Content
}

// writeCollectorJob checks the parts of a job that writeJob expects to be valid, and writes it.
func (c *otelcolConverter) writeCollectorJob(p *prometheusConverter, job *yaml.Node) {
	if getSet(job, "job_name") == nil {
		c.addError(job, "a job needs a job_name")
		return
	}

	for key := range mappingPairs(job) {
		if strings.HasSuffix(key.Value, "_configs") {
			c.checkKind(job, yaml.SequenceNode, key.Value)
		}
	}
	for _, group := range listOf(get(job, "static_configs")) {
		c.checkSettings(group, "static_configs", "targets", "labels")
		c.checkKind(group, yaml.MappingNode, "labels")
	}

	const dropped = "keep_dropped_targets"
	if key := getKey(job, dropped); key != nil {
		c.applyDecision(key, get(job, dropped), "receiver.prometheus config scrape_configs")
		job = withoutKeys(job, dropped)
	}

	removeUnset(job)
	p.writeJob(job)
}

// nodeVariable matches a reference to a variable whose name shows that it identifies the pod or its host.
var nodeVariable = regexp.MustCompile(`\$\{(env:)?(\w*(POD_?(IP|NAME)|NODE_?(IP|NAME)|HOST_?IP)|HOSTNAME|NODE)[:}]`)

// isNodeLocal reports whether each node of a cluster has its own targets for a job, so that the
// nodes must not share them.
func isNodeLocal(job *yaml.Node) bool {
	selectsNode := func(rule *yaml.Node) bool { return nodeVariable.MatchString(getText(rule, "regex", "")) }
	if slices.ContainsFunc(listOf(get(job, "relabel_configs")), selectsNode) {
		return true
	}

	var local []bool
	for _, group := range listOf(get(job, "static_configs")) {
		for _, target := range listOf(get(group, "targets")) {
			local = append(local, isLocalAddress(target.Value))
		}
	}
	for key, value := range mappingPairs(job) {
		if strings.HasSuffix(key.Value, "_sd_configs") {
			for _, discovery := range value.Content {
				local = append(local, isLocalDiscovery(discovery))
			}
		}
	}
	return len(local) > 0 && !slices.Contains(local, false)
}

// isLocalAddress reports whether an address, with or without a port, refers to the scraping node.
func isLocalAddress(address string) bool {
	host, _, _ := strings.Cut(address, ":")
	if bracketed, ok := strings.CutPrefix(address, "["); ok {
		host, _, _ = strings.Cut(bracketed, "]")
	}

	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsUnspecified()
	}
	return host == "" || host == "localhost" || nodeVariable.MatchString(address)
}

// isLocalDiscovery reports whether a discovery uses a local socket, or selects the objects of the node.
func isLocalDiscovery(n *yaml.Node) bool {
	selectsNode := func(selector *yaml.Node) bool { return nodeVariable.MatchString(getText(selector, "field", "")) }
	usesSocket := strings.HasPrefix(getText(n, "host", ""), "unix:") && get(n, "role") == nil // Swarm has roles
	return usesSocket || slices.ContainsFunc(listOf(get(n, "selectors")), selectsNode)
}
