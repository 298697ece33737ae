package otelcol

import (
	"errors"
	"reflect"

	"github.com/grafana/alloy/syntax/alloytypes"
)

// An exception overrides the rules of schema for one field.
type exception struct {
	name         string                 // the argument's name
	hidden       bool                   // the field has no argument
	hoisted      bool                   // its fields move to the enclosing block
	hasSwitches  bool                   // the argument is a map: see switchesType
	ignored      []string               // switches that upstream lacks; the kind's adjust removes them
	defaultValue any                    // the argument's default, if it differs from upstream
	typ          reflect.Type           // the argument's type
	convert      func(any) (any, error) // converts the argument to the upstream value

	derivedFrom reflect.Type // replaces the upstream type in the rules of schema
}

var (
	stringType     = reflect.TypeFor[string]()
	secretType     = reflect.TypeFor[alloytypes.Secret]()
	boolType       = reflect.TypeFor[bool]()
	objectListType = reflect.TypeFor[[]map[string]any]()
)

// exceptions is keyed by struct type and field, which affects all components that use the type, or
// by component and path.
var exceptions = map[string]exception{
	// shared by components
	"configgrpc.KeepaliveClientConfig.time":                  {name: "ping_wait"},
	"configgrpc.KeepaliveClientConfig.timeout":               {name: "ping_response_timeout"},
	"configgrpc.KeepaliveClientConfig.permit_without_stream": {name: "ping_without_stream"},
	"configgrpc.ClientConfig.read_buffer_size":               {typ: stringType, convert: toBytes},
	"configgrpc.ClientConfig.write_buffer_size":              {typ: stringType, convert: toBytes, defaultValue: 512 << 10},
	"configgrpc.ServerConfig.read_buffer_size":               {typ: stringType, convert: toBytes, defaultValue: 512 << 10},
	"configgrpc.ServerConfig.write_buffer_size":              {typ: stringType, convert: toBytes},
	"configgrpc.ServerConfig.max_recv_msg_size_mib": {
		name:    "max_recv_msg_size",
		typ:     stringType,
		convert: toMebibytes,
	},
	"confighttp.ClientConfig.read_buffer_size":      {typ: stringType, convert: toBytes},
	"confighttp.ClientConfig.write_buffer_size":     {typ: stringType, convert: toBytes},
	"confighttp.ServerConfig.max_request_body_size": {typ: stringType, convert: toBytes},
	"otelcol.serverKeepalive.idle_timeout":          {defaultValue: "1m"},
	"confighttp.ServerConfig.read_header_timeout":   {defaultValue: "1m"},
	"confighttp.ServerConfig.write_timeout":         {defaultValue: "30s"},
	"otelcol.serverKeepalive.keep_alives_enabled":   {defaultValue: true},
	"confighttp.ServerConfig.keepalive":             {hidden: true}, // see removedByType
	"confighttp.ClientConfig.keepalive":             {hidden: true},
	"confighttp.ServerConfig.auth":                  {typ: reflect.TypeFor[Handler](), convert: toAuthConfig},
	"configtls.ClientConfig.server_name_override":   {name: "server_name"},
	"configgrpc.ClientConfig.endpoint":              {convert: checkGRPCEndpoint},
	"configgrpc.ClientConfig.compression":           {convert: requireOneOf("", "none", "gzip", "snappy", "zstd")},
	"confignet.AddrConfig.endpoint":                 {convert: requirePort},
	"confignet.TCPAddrConfig.endpoint":              {convert: requirePort},
	"confighttp.ClientConfig.endpoint":              {convert: checkURL},
	"otlphttpexporter.Config.metrics_endpoint":      {convert: checkOptionalURL},
	"otlphttpexporter.Config.logs_endpoint":         {convert: checkOptionalURL},
	"otlphttpexporter.Config.traces_endpoint":       {convert: checkOptionalURL},

	"configretry.BackOffConfig.max_elapsed_time":        {convert: ignoreTimeLimit},
	"filterconfig.LogSeverityNumberMatchProperties.min": {typ: stringType, convert: parseSeverity},
	"regexp.Config.cacheenabled":                        {name: "cache_enabled"},
	"regexp.Config.cachemaxnumentries":                  {name: "cache_max_num_entries", convert: negativeAsZero},
	"filterconfig.MatchProperties.log_severity_number":  {name: "log_severity"},

	"adapter.BaseConfig.operators": {typ: objectListType},
	"helper.BasicConfig.id":        {hidden: true},
	"helper.BasicConfig.type":      {hidden: true},
	"helper.WriterConfig.output":   {hidden: true},

	"metadata.MetricsBuilderConfig.metrics":             {hasSwitches: true},
	"metadata.MetricsBuilderConfig.resource_attributes": {hasSwitches: true},

	// middlewares and profiles are not supported: see listCollectorKinds
	"configgrpc.ClientConfig.middlewares":         {hidden: true},
	"configgrpc.ServerConfig.middlewares":         {hidden: true},
	"confighttp.ClientConfig.middlewares":         {hidden: true},
	"confighttp.ServerConfig.middlewares":         {hidden: true},
	"configgrpc.ClientConfig.dialer_middleware":   {hidden: true},
	"configgrpc.ServerConfig.listener_middleware": {hidden: true},
	"confighttp.ClientConfig.dialer_middleware":   {hidden: true},
	"confighttp.ServerConfig.listener_middleware": {hidden: true},
	"filterprocessor.Config.profiles":             {hidden: true},
	"filterprocessor.Config.profile_conditions":   {hidden: true},
	"otlphttpexporter.Config.profiles_endpoint":   {hidden: true},

	// these are not tested with divvy's listeners, storage and reloads
	"bearertokenauthextension.Config.retry_on_failure":    {hidden: true},
	"bearertokenauthextension.Config.wait_for_token_file": {hidden: true},
	"fileconsumer.Config.skip_unmodified_files":           {hidden: true},
	"filestorage.Config.max_size":                         {hidden: true},
	"journald.Config.include_log_record_original":         {hidden: true},
	"tcp.BaseConfig.connection_idle_timeout":              {hidden: true},
	"tcp.BaseConfig.max_connections":                      {hidden: true},

	// divvy's own queues, listeners, Kafka clients and storage of traces would ignore these
	"configkafka.ConsumerConfig.max_decompress_batch_bytes":       {hidden: true},
	"configkafka.ProducerConfig.max_inflight_requests_per_broker": {hidden: true},
	"kafkaexporter.Config.signal_header":                          {hidden: true},
	"queuebatch.PartitionConfig.cache_size":                       {hidden: true},
	"queuebatch.PartitionConfig.idle_timeout":                     {hidden: true},
	"tailsamplingprocessor.Config.num_shards":                     {hidden: true},
	"tcp.BaseConfig.auth":                                         {hidden: true},
	"udp.BaseConfig.resolve_names":                                {hidden: true},

	// divvy has no extension that provides secrets
	"basicauthextension.ClientAuthSettings.secret_provider": {hidden: true},
	"basicauthextension.HtpasswdSettings.secret_provider":   {hidden: true},

	// one upstream type serves both blocks
	"otelcol.exporter.prometheus_server resource_constant_labels.enabled":                    {hidden: true},
	"otelcol.exporter.prometheus_server resource_constant_labels.exclude_service_attributes": {hidden: true},
	"otelcol.exporter.prometheus_server resource_to_telemetry_conversion.excluded":           {hidden: true},
	"otelcol.exporter.prometheus_server resource_to_telemetry_conversion.included":           {hidden: true},

	// specific to one component
	"otlpreceiver.Config.protocols":                {hoisted: true},
	"otelcol.receiver.otlp grpc.endpoint":          {defaultValue: "0.0.0.0:4317", convert: requirePort},
	"otelcol.receiver.otlp http.endpoint":          {defaultValue: "0.0.0.0:4318", convert: requirePort},
	"batchprocessor.Config.send_batch_size":        {defaultValue: 2000},
	"batchprocessor.Config.send_batch_max_size":    {defaultValue: 3000},
	"memorylimiter.Config.limit_mib":               {name: "limit", typ: stringType, convert: toMebibytes},
	"memorylimiter.Config.spike_limit_mib":         {name: "spike_limit", typ: stringType, convert: toMebibytes},
	"filterprocessor.Config.metric_conditions":     {name: "metric_conditions"},
	"filterprocessor.Config.log_conditions":        {name: "log_conditions"},
	"filterprocessor.Config.trace_conditions":      {name: "trace_conditions"},
	"tailsamplingprocessor.Config.decision_cache":  {typ: reflect.TypeFor[map[string]any]()},
	"transformprocessor.Config.trace_statements":   {name: "trace_statements"},
	"transformprocessor.Config.metric_statements":  {name: "metric_statements"},
	"transformprocessor.Config.log_statements":     {name: "log_statements"},
	"transformprocessor.Config.profile_statements": {hidden: true},
	"transformprocessor.Config.flatten":            {hidden: true}, // see removedByType
	"otelcol.transformFlatten.flatten_data":        {convert: rejectFlatten},
	"otelcol.processor.probabilistic_sampler mode": {defaultValue: "proportional"},

	"otelcol.exporter.loadbalancing protocol.otlp.sending_queue":    {name: "queue"},
	"otelcol.exporter.loadbalancing protocol.otlp.retry_on_failure": {name: "retry"},
	"otelcol.exporter.loadbalancing protocol.otlp.client.endpoint":  {hidden: true},

	"countconnector.Config.spans":          describeCounts("spans", "trace.span.count"),
	"countconnector.Config.spanevents":     describeCounts("spanevents", "trace.span.event.count"),
	"countconnector.Config.metrics":        describeCounts("metrics", "metric.count"),
	"countconnector.Config.datapoints":     describeCounts("datapoints", "metric.datapoint.count"),
	"countconnector.Config.logs":           describeCounts("logs", "log.record.count"),
	"countconnector.Config.profiles":       {hidden: true},
	"countconnector.MetricInfo.attributes": {name: "attributes"},

	"configkafka.ClientConfig.auth":                      {name: "authentication"},
	"otelcol.kafkaAuthentication.plain_text":             {name: "plaintext"},
	"configkafka.SASLConfig.password":                    {typ: secretType},
	"configkafka.KerberosConfig.password":                {typ: secretType},
	"configkafka.MetadataRetryConfig.max":                {name: "max_retries", defaultValue: 3},
	"configkafka.ConsumerConfig.heartbeat_interval":      {convert: requirePositive},
	"syslogexporter.Config.port":                         {defaultValue: 514},
	"kafkaexporter.Config.profiles":                      {hidden: true},
	"kafkaexporter.RecordPartitionerConfig.extension":    {hidden: true},
	"kafkaexporter.RecordPartitionerConfig.round_robin":  {typ: boolType},
	"kafkaexporter.RecordPartitionerConfig.least_backup": {typ: boolType},
	"kafkaexporter.StickyKeyPartitionerConfig.hasher":    {defaultValue: "sarama_compat"},
	"otelcol.receiver.kafka message_marking.after":       {name: "after_execution"},
	"otelcol.receiver.kafka message_marking.on_error":    {name: "include_unsuccessful"},

	"intervalprocessor.Config.pass_through":           {name: "passthrough"},
	"cumulativetodeltaprocessor.Config.max_staleness": {defaultValue: "0s"},
	"otelcol.receiver.zipkin endpoint":                {defaultValue: "0.0.0.0:9411", convert: requirePort},

	"oauth2clientauthextension.Config.expiry_buffer": {defaultValue: "0s"},
	"syslog.BaseConfig.protocol": {
		defaultValue: "rfc5424",
		convert:      requireOneOf("rfc5424", "rfc3164"),
	},
	"syslog.Config.on_error": {
		defaultValue: "send",
		convert:      requireOneOf("send", "drop", "send_quiet", "drop_quiet"),
	},
	"fileconsumer.Config.fingerprint_size":              {defaultValue: "1KiB", convert: trimByteUnit},
	"fileconsumer.Config.max_log_size":                  {convert: trimByteUnit},
	"tcp.BaseConfig.max_log_size":                       {convert: trimByteUnit},
	"fileconsumer.Config.poll_interval":                 {convert: requirePositive},
	"fileconsumer.Config.start_at":                      {convert: requireOneOf("beginning", "end")},
	"fileconsumer.Config.compression":                   {convert: requireOneOf("", "gzip", "auto")},
	"oauth2clientauthextension.Config.token_url":        {convert: checkURL},
	"headerssetterextension.HeaderConfig.default_value": {typ: secretType},
	"headerssetterextension.HeaderConfig.action":        {defaultValue: "upsert"},
	"matcher.OrderingCriteria.top_n":                    {convert: zeroAsOne}, // upstream would read all files
	"matcher.Sort.ascending":                            {defaultValue: true},
	"fileconsumer.HeaderConfig.metadata_operators":      {typ: objectListType},
	"jaegerreceiver.Config.remote_sampling":             {hidden: true},
	"jaegerreceiver.ServerConfigUDP.max_packet_size": {
		typ:          stringType,
		convert:      toBytes,
		defaultValue: 65 << 10,
	},
	"jaegerreceiver.ServerConfigUDP.socket_buffer_size":         {typ: stringType, convert: toBytes},
	"otelcol.receiver.jaeger protocols.grpc.endpoint":           {defaultValue: "0.0.0.0:14250", convert: requirePort},
	"otelcol.receiver.jaeger protocols.thrift_http.endpoint":    {defaultValue: "0.0.0.0:14268", convert: requirePort},
	"otelcol.receiver.jaeger protocols.thrift_binary.endpoint":  {defaultValue: "0.0.0.0:6832", convert: requirePort},
	"otelcol.receiver.jaeger protocols.thrift_compact.endpoint": {defaultValue: "0.0.0.0:6831", convert: requirePort},

	"otelcol.exporter.zipkin format":                            {convert: requireOneOf("json", "proto")},
	"otelcol.receiver.hostmetrics metadata_collection_interval": {convert: rejectNegative},
	"otelcol.receiver.journald all":                             {defaultValue: true}, // or long messages are null
	"otelcol.receiver.journald start_at":                        {convert: requireOneOf("beginning", "end")},

	"otelcol.receiver.kubeletstats endpoint":            {}, // may also be a URL, or the name of a node
	"otelcol.receiver.kubeletstats resource_attributes": {hasSwitches: true, ignored: volumeAttributes},
	"otelcol.receiver.kubeletstats metric_groups": {
		convert: requireEachOneOf("container", "pod", "node", "volume"),
	},
	"otelcol.receiver.kubeletstats extra_metadata_labels": {
		convert: requireEachOneOf("container.id", "k8s.volume.type"),
	},

	"k8sclusterreceiver.Config.collection_interval":          {convert: requirePositive},
	"k8sclusterreceiver.Config.metadata_collection_interval": {convert: rejectNegative},
	"k8sclusterreceiver.Config.metadata_exporters":           {convert: rejectMetadataExporters},
	"k8sclusterreceiver.Config.k8s_leader_elector":           {typ: stringType, convert: rejectLeaderElector},
	"k8sobjectsreceiver.Config.k8s_leader_elector":           {typ: stringType, convert: rejectLeaderElector},
	"k8sobjectsreceiver.K8sObjectsConfig.interval":           {convert: rejectNegative},
	"k8sobjectsreceiver.K8sObjectsConfig.exclude_namespaces": {convert: convertNamespaceFilters},
	"k8sobjectsreceiver.K8sObjectsConfig.exclude_watch_type": {
		convert: requireEachOneOf("ADDED", "MODIFIED", "DELETED", "BOOKMARK", "ERROR"),
	},
}

// An extraAttribute is an attribute that the upstream configuration lacks or has in another block.
type extraAttribute struct {
	name    string
	key     []string
	typ     reflect.Type
	convert func(any) (any, error) // see exception
}

// extraBlocks lists, by component, the blocks that upstream lacks. Their attributes are in
// extraAttributes.
var extraBlocks = map[string][]string{"otelcol.processor.transform ": {"statements"}}

// maxBytes limits the disk space of all queues of an exporter. It is a divvy extension.
var maxBytes = extraAttribute{"max_bytes", []string{"max_bytes"}, reflect.TypeFor[int64](), func(v any) (any, error) {
	if v.(int64) < 0 {
		return nil, errors.New("it must not be negative")
	}
	return v, nil
}}

// extraAttributes is keyed by component and block.
var extraAttributes = map[string][]extraAttribute{
	"otelcol.processor.resourcedetection ec2": {
		{"fail_on_missing_metadata", []string{"fail_on_missing_metadata"}, boolType, nil},
	},
	"otelcol.exporter.kafka ": {
		{"topic", []string{"topic"}, stringType, nil},
		{"encoding", []string{"encoding"}, stringType, nil},
		{"allow_auto_topic_creation", []string{"producer", "allow_auto_topic_creation"}, boolType, nil},
	},
	"otelcol.auth.basic ": {
		{"username", []string{"client_auth", "username"}, stringType, nil},
		{"password", []string{"client_auth", "password"}, secretType, nil},
	},
	"otelcol.connector.servicegraph ": {
		{"database_name_attribute", []string{"database_name_attributes"}, stringType, toList},
	},
	"otelcol.processor.transform statements": {
		{"trace", []string{"trace_statements"}, reflect.TypeFor[[]string](), toStatementGroup},
		{"metric", []string{"metric_statements"}, reflect.TypeFor[[]string](), toStatementGroup},
		{"log", []string{"log_statements"}, reflect.TypeFor[[]string](), toStatementGroup},
	},
}
