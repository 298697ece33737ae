package convert

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// collectorDefaults are the defaults of the Collector that differ from those of the language, by
// component and block.
var collectorDefaults = map[string]string{
	"auth.oauth2": "expiry_buffer: 5m",
	"connector.servicegraph": "{database_name_attributes: [db.name, db.namespace], virtual_node_peer_attributes: " +
		"[peer.service.name, peer.service, db.name, db.namespace, db.system, db.system.name]}",
	"connector.spanmetrics":                      "include_collector_instance_id: true",
	"processor.batch":                            "{send_batch_size: 8192, send_batch_max_size: 0}",
	"processor.cumulativetodelta":                "max_staleness: 1h",
	"processor.k8sattributes filter label":       `value: ""`,
	"processor.probabilistic_sampler":            `mode: ""`,
	"receiver.filelog":                           "fingerprint_size: 1000",
	"receiver.filelog ordering_criteria sort_by": "ascending: false",
	"receiver.jaeger protocols grpc":             "endpoint: localhost:14250",
	"receiver.jaeger protocols thrift_binary":    "endpoint: localhost:6832",
	"receiver.jaeger protocols thrift_compact":   "endpoint: localhost:6831",
	"receiver.jaeger protocols thrift_http":      "endpoint: localhost:14268",
	"receiver.journald":                          "all: false",
	"receiver.otlp grpc":                         "endpoint: localhost:4317",
	"receiver.otlp http":                         "endpoint: localhost:4318",
	"receiver.zipkin":                            "endpoint: localhost:9411",

	"processor.resourcedetection hetzner":                     "resource_attributes: {}",
	"processor.resourcedetection hetzner resource_attributes": "cloud.platform: {enabled: false}",
}

// collectorKeys are the keys that divvy's own implementations name as Alloy does.
var collectorKeys = map[string]map[string]string{
	"exporter.loadbalancing resolver": {"k8s": "kubernetes"},
	"processor.k8sattributes exclude": {"pods": "pod"},
	"processor.k8sattributes extract": {"labels": "label", "annotations": "annotation"},
	"processor.k8sattributes filter":  {"labels": "label", "fields": "field"},
	"processor.resourcedetection": {
		"k8snode":           "kubernetes_node",
		"k8s_api":           "kubernetes_node",
		"elastic_beanstalk": "elasticbeanstalk",
	},

	"processor.k8sattributes pod_association": {"sources": "source"},
	"processor.resourcedetection gcp resource_attributes": {
		"gcp.gce.instance_group_manager.name":   "gcp.gce.instance.group_manager.name",
		"gcp.gce.instance_group_manager.region": "gcp.gce.instance.group_manager.region",
		"gcp.gce.instance_group_manager.zone":   "gcp.gce.instance.group_manager.zone",
	},
}

// verbosities maps each loglevel of the exporter logging to a verbosity.
var verbosities = map[string]string{"debug": "detailed", "info": "normal", "warn": "basic", "error": "basic"}

// adaptSettings returns a copy of a mapping with the keys, values and defaults that the block at path needs.
func adaptSettings(n *yaml.Node, path string) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode}
	keys := collectorKeys[path]
	for key, value := range mappingPairs(n) {
		name := cmp.Or(keys[key.Value], key.Value)
		switch path + " " + name {
		case "receiver.otlp protocols":
			for protocol, settings := range mappingPairs(value) {
				out.Content = append(out.Content, newScalar("protocols::"+protocol.Value, protocol), settings)
			}
			continue
		case "processor.k8sattributes filter node_from_env_var":
			name = "node"
			value = newScalar("${env:"+value.Value+"}", value)
		case "processor.resourcedetection detectors":
			for _, item := range value.Content {
				item.Value = cmp.Or(keys[item.Value], item.Value)
				if item.Value == "hetzner" && get(n, "hetzner") == nil { // for its defaults
					out = withSetting(out, "hetzner", onlyKeys(item))
				}
			}
		case "processor.resourcedetection consul meta":
			value = listKeys(value)
		case "exporter.debug loglevel": // of its predecessor, the exporter logging
			name = "verbosity"
			value = newScalar(cmp.Or(verbosities[strings.ToLower(value.Value)], value.Value), value)
		case "exporter.kafka producer required_acks":
			value = newScalar(strings.Replace(value.Value, "all", "-1", 1), value)
		case "exporter.kafka record_partitioner round_robin", "exporter.kafka record_partitioner least_backup":
			value = newScalar("true", value)
		}
		out.Content = append(out.Content, newScalar(name, key), value)
	}

	if strings.HasSuffix(path, "queue") {
		out = completeBatch(out)
	}
	return withDefaults(out, collectorDefaults[path])
}

// flatKeys maps the Collector's blocks that have no block in the language, and their settings, to the
// keys of arguments. Older versions of the Collector have these keys too.
var flatKeys = []struct {
	block string
	keys  map[string]string
}{
	{"flatten", map[string]string{"log": "flatten_data"}},
	{"keepalive", map[string]string{"enabled": "keep_alives_enabled", "idle_timeout": "idle_timeout"}},
	{"keepalive", map[string]string{
		"enabled":                 "disable_keep_alives",
		"idle_conn_timeout":       "idle_conn_timeout",
		"max_idle_conns":          "max_idle_conns",
		"max_idle_conns_per_host": "max_idle_conns_per_host",
	}},
}

// negationTag marks a node whose value is the negation of its only child.
const negationTag = "!negation"

// flattenSettings returns n with the settings of flatKeys in place of their block, if known has their keys.
func (c *otelcolConverter) flattenSettings(n *yaml.Node, known []string, path string) *yaml.Node {
	for _, flat := range flatKeys {
		names := slices.Sorted(maps.Keys(flat.keys))
		block := get(n, flat.block)
		if block == nil || !slices.Contains(known, flat.keys[names[0]]) {
			continue
		}

		c.checkSettings(block, path+" "+flat.block, names...)
		n = withoutKeys(n, flat.block)
		for key, value := range mappingPairs(onlyKeys(block, names...)) {
			name := flat.keys[key.Value]
			if name == "disable_keep_alives" && value.Tag != "!!null" {
				value = &yaml.Node{Tag: negationTag, Content: []*yaml.Node{value}, Line: value.Line, Column: value.Column}
			}
			n = withSetting(n, name, value)
		}
	}
	return n
}

// completeBatch adds the Collector's defaults to the batch of a sending_queue, which inherits the queue's sizer.
func completeBatch(queue *yaml.Node) *yaml.Node {
	for key, batch := range mappingPairs(queue) {
		if key.Value != "batch" {
			continue
		}
		if batch == nil || batch.Tag == "!!null" {
			batch = &yaml.Node{Kind: yaml.MappingNode}
		}
		if batch.Kind != yaml.MappingNode {
			break // the caller reports it
		}

		if sizer := get(queue, "sizer"); sizer != nil && sizer.Value == "bytes" {
			batch = withDefaults(batch, "sizer: bytes")
			queue = withoutKeys(queue, "sizer")
		}
		return withSetting(queue, "batch", withDefaults(batch, "{min_size: 8192, max_size: 0}"))
	}
	return queue
}

// withDefaults returns out with those settings of a YAML text that it lacks.
func withDefaults(out *yaml.Node, text string) *yaml.Node {
	defaults, _ := parseYAML("", []byte(text)) // nil if there are none
	for key, value := range mappingPairs(defaults) {
		if given := get(out, key.Value); given == nil || given.Tag == "!!null" {
			value.Line = 0 // it is not in the source
			out = withSetting(out, key.Value, value)
		}
	}
	return out
}

// listKeys returns the keys of a mapping as a list, and any other node as it is.
func listKeys(n *yaml.Node) *yaml.Node {
	if n.Kind != yaml.MappingNode {
		return n
	}

	list := &yaml.Node{Kind: yaml.SequenceNode}
	for key := range mappingPairs(n) {
		list.Content = append(list.Content, key)
	}
	return list
}

// checkCombinations reports the settings at path that divvy supports only together with others.
func (c *otelcolConverter) checkCombinations(n *yaml.Node, path string) {
	hasTags := path == "processor.resourcedetection ec2" && len(listOf(getSet(n, "tags"))) > 0
	if hasTags && !isTrue(get(n, "tags_from_imds")) {
		c.addError(getKey(n, "tags"), "divvy reads tags from the instance metadata, not from the API of EC2; "+
			"allow tags in the metadata of the instance, and set tags_from_imds: true")
	}
}

// isEnabledByNull reports whether a key without a value enables its block, as "grpc:" does.
func isEnabledByNull(path string) bool {
	name := path[strings.LastIndex(path, " ")+1:]
	isListed := slices.Contains([]string{"grpc", "http", "rotation", "exponential"}, name)
	isScraper := path == "receiver.hostmetrics scrapers "+name
	return isListed || isScraper || strings.HasPrefix(name, "thrift_")
}

// listBlockItems returns a mapping for each of the blocks at path.
func listBlockItems(n *yaml.Node, path string) (items []*yaml.Node) {
	if strings.HasPrefix(path, "connector.count ") && n.Kind == yaml.MappingNode {
		for name, settings := range mappingPairs(n) {
			items = append(items, withSetting(settings, "name", name))
		}
		return items
	}

	// OTTL statements and conditions may appear without a group.
	group := path[strings.LastIndex(path, "_")+1:]
	isOTTL := group == "statements" || group == "conditions"
	isScalarList := n.Kind == yaml.SequenceNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.ScalarNode
	if isOTTL && isScalarList {
		return []*yaml.Node{withSetting(&yaml.Node{}, group, n)}
	}
	return listOf(n)
}

// expandKeys turns each key such as "tls::insecure" into nested mappings.
func expandKeys(n *yaml.Node) {
	for key, value := range mappingPairs(withoutKeys(n)) {
		if outer, inner, ok := strings.Cut(key.Value, "::"); ok {
			parent := withoutKeys(cmp.Or(get(n, outer), key))
			parent.Content = append(parent.Content, newScalar(inner, key), value)
			n.Content = withSetting(withoutKeys(n, key.Value), outer, parent).Content
		}
	}

	for _, value := range mappingPairs(n) {
		expandKeys(value)
	}
}
