package convert

import (
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A decision applies to settings of the Collector that have no argument.
type decision struct {
	paths string // patterns for the component and its blocks, separated by commas
	names string // separated by spaces
	text  string // the reason for an omitted setting; the remedy for a rejected one

	keys    string // of an omitted block, separated by spaces
	neutral string // a value of a rejected setting that has no effect, and is accepted
}

const (
	writerPaths = "exporter.prometheusremotewrite,exporter.loki"
	clientPaths = writerPaths + ",processor.resourcedetection"
	tlsPaths    = "exporter.prometheusremotewrite tls,exporter.loki tls,auth.oauth2 tls"

	healthTLSPath = "extension.health_check tls"

	queuesOnDisk   = "divvy always queues data on disk"
	tunesResources = "it only tunes the use of resources"
	hasNoEffect    = "it has no effect in the Collector either"
	removeSetting  = "remove it"
)

// omittedSettings are all settings of components that are left out with a note. None of them changes
// the data or its source.
var omittedSettings = []decision{
	{
		paths: clientPaths,
		names: "read_buffer_size write_buffer_size compression compression_params max_idle_conns " +
			"max_idle_conns_per_host max_conns_per_host idle_conn_timeout disable_keep_alives " +
			"http2_read_idle_timeout http2_ping_timeout force_attempt_http2",
		text: tunesResources,
	},
	{
		paths: clientPaths,
		names: "keepalive",
		keys:  "enabled idle_conn_timeout max_idle_conns max_idle_conns_per_host",
		text:  tunesResources,
	},
	{
		paths: writerPaths,
		names: "retry_on_failure",
		keys:  "enabled initial_interval randomization_factor multiplier max_interval max_elapsed_time",
		text:  "divvy retries for as long as the data is queued",
	},
	{
		paths: "exporter.loki",
		names: "sending_queue",
		keys:  "enabled num_consumers queue_size storage sizer blocking block_on_overflow wait_for_result batch",
		text:  queuesOnDisk,
	},
	{
		paths: "exporter.prometheusremotewrite",
		names: "remote_write_queue",
		keys:  "enabled queue_size num_consumers",
		text:  queuesOnDisk,
	},
	{
		paths: "exporter.prometheusremotewrite",
		names: "wal",
		keys:  "directory buffer_size truncate_frequency lag_record_frequency",
		text:  queuesOnDisk,
	},
	{
		paths: "exporter.prometheusremotewrite",
		names: "max_batch_size_bytes max_batch_request_parallelism",
		text:  tunesResources,
	},
	{paths: tlsPaths, names: "reload_interval", text: "divvy reads certificates again when they change"},
	{paths: healthTLSPath, names: "ca_pem include_system_ca_certs_pool", text: hasNoEffect},
	{paths: "auth.oauth2", names: "timeout expiry_buffer", text: "it only tunes the renewal of tokens"},
	{paths: "auth.sigv4 assume_role", names: "sts_region", text: "the role is assumed in the region of the endpoint"},
	{
		paths: "receiver.prometheus",
		names: "discovery_reload_on_startup initial_scrape_offset",
		text:  "it only tunes the time of the first scrape",
	},
	{paths: "receiver.prometheus config", names: "runtime storage tracing otlp", text: hasNoEffect},
	{
		paths: "receiver.prometheus config global",
		names: "evaluation_interval rule_query_offset query_log_file",
		text:  hasNoEffect,
	},
	{paths: "receiver.prometheus config *", names: "keep_dropped_targets", text: tunesResources},
	{paths: "receiver.filelog", names: "skip_unmodified_files", text: tunesResources},
	{paths: "* batch partition", names: "cache_size idle_timeout", text: queuesOnDisk},
	{paths: "exporter.kafka producer", names: "max_inflight_requests_per_broker", text: tunesResources},
	{paths: "processor.tail_sampling", names: "num_shards", text: tunesResources},
	{paths: "receiver.kafka", names: "max_decompress_batch_bytes", text: "divvy's limit is 128 MiB"},
	{paths: "receiver.kafka", names: "partition_processing", text: tunesResources},
	{paths: "processor.resourcedetection", names: "retry", text: "it only tunes the retries of the detection"},
	{paths: "receiver.kafka", names: "telemetry", text: "divvy has its own metrics"},
	{paths: "processor.memory_limiter", names: "ballast_size_mib", text: tunesResources},
	{
		paths: "processor.k8sattributes,processor.resourcedetection k*",
		names: "kube_api_qps kube_api_burst",
		text:  tunesResources,
	},
	{
		paths: "connector.spanmetrics",
		names: "add_resource_attributes",
		text:  "the metrics always have the attributes of the resource",
	},
	{
		paths: "connector.count,exporter.kafka,exporter.otlphttp,processor.filter,processor.transform,receiver.kafka",
		names: "profiles profiles_endpoint profile_conditions profile_statements",
		text:  "it applies only to pipelines of profiles",
	},
}

// rejectedSettings are the settings of components that divvy does not support.
var rejectedSettings = []decision{
	{paths: "*", names: "middlewares dialer_middleware listener_middleware", text: removeSetting},
	{paths: "auth", names: "request_params", text: "send the credentials in a header"},
	{paths: clientPaths, names: "cookies", text: removeSetting},
	{
		paths: tlsPaths,
		names: "max_version cipher_suites include_insecure_cipher_suites curve_preferences tpm",
		text:  "remove it to use the defaults of Go",

		neutral: "false",
	},
	{
		paths: tlsPaths,
		names: "include_system_ca_certs_pool",
		text:  "add the system's certificates to ca_file",

		neutral: "false",
	},

	{paths: "auth.basic *", names: "secret_provider", text: "read the credentials from files"},
	{paths: "auth.bearer", names: "retry_on_failure wait_for_token_file", neutral: "false", text: removeSetting},
	{
		paths: "auth.headers",
		names: "additional_auth",
		text:  "set the headers in the exporter, and use that extension as its auth",
	},
	{
		paths: "auth.headers headers",
		names: "from_context from_attribute default_value",
		text:  "set a constant value, or send the data with otlphttp",
	},
	{
		paths: "auth.oauth2",
		names: "grant_type client_certificate_key_id client_certificate_key client_certificate_key_file " +
			"signature_algorithm iss audience claims",
		text: "use the grant type client_credentials, or send the data with otlphttp",

		neutral: "client_credentials",
	},
	{paths: "auth.sigv4 assume_role", names: "session_name", text: removeSetting},
	{
		paths: "auth.sigv4 assume_role",
		names: "web_identity_token_file",
		text:  "set the variables AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE instead of assume_role",
	},

	{paths: "connector.spanmetrics", names: "enable_metrics_sampling_method self_time", neutral: "false", text: removeSetting},

	{paths: "exporter.file", names: "encoding", text: "use format"},
	{paths: "exporter.file", names: "directory_permissions", text: "create the directory beforehand"},
	{paths: "exporter.kafka", names: "signal_header", neutral: "false", text: "use a topic for each signal"},
	{paths: "exporter.kafka record_partitioner", names: "extension", text: "choose another partitioner"},
	{paths: "exporter.loadbalancing protocol otlp", names: "endpoint", text: "the resolver provides the endpoints"},
	{
		paths: "exporter.loki",
		names: "labels tenant tenant_id format",
		text:  "use the hint attributes, such as loki.resource.labels",
	},
	{
		paths: "exporter.prometheus_server resource_constant_labels",
		names: "enabled exclude_service_attributes",
		text:  "use included and excluded",

		neutral: "false",
	},
	{
		paths: "exporter.prometheus* resource_to_telemetry_conversion",
		names: "included excluded",
		text:  "move it to resource_constant_labels",
	},
	{paths: "exporter.prometheusremotewrite", names: "export_created_metric include_metadata_keys", text: removeSetting},
	{
		paths: "exporter.prometheusremotewrite",
		names: "convert_explicit_histograms_to_nhcb keep_classic_histograms",
		text:  removeSetting,

		neutral: "false",
	},
	{
		paths: "exporter.prometheusremotewrite resource_to_telemetry_conversion",
		names: "exclude_service_attributes",
		text:  "remove it, or copy the attributes that you need to the data points with the processor transform",

		neutral: "false",
	},

	{paths: "extension.health_check", names: "auth", text: "remove it, or require certificates with tls > client_ca_file"},
	{
		paths: healthTLSPath,
		names: "cipher_suites include_insecure_cipher_suites curve_preferences tpm",
		text:  "remove it to use the defaults of Go",

		neutral: "false",
	},
	{
		paths: healthTLSPath,
		names: "reload_interval client_ca_file_reload",
		text:  "remove it; divvy reads certificates again when they change",

		neutral: "false",
	},

	{paths: "processor.k8sattributes", names: "context", text: "make it the current context of the kubeconfig file"},
	{paths: "processor.k8sattributes extract *", names: "regex", text: "extract the part with the processor transform"},
	{
		paths: "processor.resourcedetection",
		names: "endpoint proxy_url tls headers auth ibmcloud_classic ibmcloud_vpc " +
			"azureappservice azurecontainerapps azurefunctions env",
		text: removeSetting,
	},
	{
		paths: "processor.resourcedetection",
		names: "fail_on_missing_metadata",
		text:  "set it in the block of each detector that has it",

		neutral: "false",
	},
	{
		paths: "processor.resourcedetection",
		names: "refresh_interval",
		text:  "restart divvy when the attributes change",

		neutral: "0s",
	},
	{paths: "processor.resourcedetection consul", names: "token_file", text: "set token to ${file:PATH}"},
	{paths: "processor.resourcedetection gcp", names: "labels", text: "set the attributes with the processor resource"},
	{
		paths: "processor.resourcedetection * resource_attributes",
		names: "*",
		text:  "set the attribute with the processor resource",
	},

	{paths: "storage.file", names: "max_size", neutral: "0", text: removeSetting},

	{paths: "receiver.journald", names: "include_log_record_original", neutral: "false", text: removeSetting},
	{paths: "receiver.syslog tcp,receiver.tcplog", names: "max_connections connection_idle_timeout", text: removeSetting},
	{paths: "receiver.syslog tcp,receiver.tcplog", names: "auth", text: "require certificates with tls > client_ca_file"},
	{paths: "receiver.syslog udp", names: "resolve_names", neutral: "true", text: "remove it, or add_attributes"},
	{paths: "receiver.hostmetrics scrapers", names: "hardware", text: "use the collector hwmon of prometheus.exporter.unix"},
	{paths: "receiver.jaeger", names: "remote_sampling", text: "serve the sampling strategies with Jaeger"},
	{paths: "receiver.kafka *", names: "exclude_topic", text: "use exclude_topics"},
	{paths: "receiver.filelog,receiver.journald,receiver.syslog,receiver.tcplog", names: "id type output", text: removeSetting},
	{
		paths: "receiver.prometheus",
		names: "target_allocator",
		text:  "put the jobs into config and start divvy with --cluster.enabled, so that the nodes share the targets",
	},
	{
		paths: "receiver.prometheus",
		names: "trim_metric_suffixes",
		text:  "rename the metrics with the processor transform",

		neutral: "false",
	},
	{
		paths: "receiver.prometheus",
		names: "use_start_time_metric start_time_metric_regex",
		text:  "use the processor metric_start_time with the strategy start_time_metric",

		neutral: "false",
	},
	{paths: "receiver.prometheus", names: "scrape_on_shutdown", neutral: "false", text: removeSetting},
	{paths: "receiver.prometheus", names: "api_server", text: "remove it; divvy's pages show the targets"},
	{
		paths: "receiver.prometheus config",
		names: "remote_write remote_read rule_files alerting",
		text:  "remove it; the Collector rejects it too",
	},
}

// findDecision returns the decision in list for a setting of the block at a path.
func findDecision(list []decision, at, name string) (decision, bool) {
	matches := func(pattern string) bool {
		ok, _ := path.Match(pattern, at)
		return ok
	}

	for _, d := range list {
		hasName := d.names == "*" || slices.Contains(strings.Fields(d.names), name)
		if hasName && slices.ContainsFunc(strings.Split(d.paths, ","), matches) {
			return d, true
		}
	}
	return decision{}, false
}

// applyDecision adds the note or the error for a setting without an argument. It reports whether the
// setting has a decision.
func (c *otelcolConverter) applyDecision(key, value *yaml.Node, at string) bool {
	if d, ok := findDecision(omittedSettings, at, key.Value); ok {
		if d.keys != "" {
			c.checkSettings(value, at+" "+key.Value, strings.Fields(d.keys)...)
		}
		c.addNote(key, "%s is left out: %s", key.Value, d.text)
		return true
	}

	d, ok := findDecision(rejectedSettings, at, key.Value)
	if ok && !isNeutral(value, d.neutral) {
		c.addError(key, "divvy does not support %s in %s; %s", key.Value, formatPath(at), d.text)
	}
	return ok
}

// isNeutral reports whether a value is empty, disabled or equal to neutral.
func isNeutral(n *yaml.Node, neutral string) bool {
	if n.Kind == yaml.ScalarNode {
		return n.Tag == "!!null" || n.Value == "" || strings.EqualFold(n.Value, neutral)
	}
	return len(n.Content) == 0 || getText(n, "enabled", "") == "false"
}

// checkSettings reports the settings of the block at a path that the caller does not convert.
func (c *otelcolConverter) checkSettings(n *yaml.Node, at string, converted ...string) {
	if n != nil && n.Kind != yaml.MappingNode && n.Tag != "!!null" {
		c.addError(n, "the settings of %s must be a mapping", formatPath(at))
	}

	for key, value := range mappingPairs(n) {
		if !slices.Contains(converted, key.Value) && !c.applyDecision(key, value, at) {
			c.rejectUnknown(key, at, converted)
		}
	}
}

// rejectUnknown reports a key of the block at a path that is neither in known nor has a decision.
func (c *otelcolConverter) rejectUnknown(key *yaml.Node, at string, known []string) {
	known = slices.Clone(known)
	all := slices.Concat(omittedSettings, rejectedSettings)
	for i, d := range all {
		names := strings.Fields(d.names)
		if _, ok := findDecision(all[i:i+1], at, names[0]); ok {
			known = append(known, names...)
		}
	}

	if suggestion := graph.DidYouMean(key.Value, known); suggestion != "" {
		c.addError(key, "unknown setting %q%s", key.Value, suggestion)
		return
	}
	c.addError(key, "unknown setting %q in %s; remove it", key.Value, formatPath(at))
}

// formatPath returns the path of a block for a message.
func formatPath(at string) string { return strings.ReplaceAll(at, " ", " > ") }
