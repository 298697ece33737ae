# Components as the OpenTelemetry Collector reads them, for convert_test.go.
receivers:
  otlp:
    protocols: {grpc: null, http: null}
  otlp/sizes:
    protocols:
      grpc: {endpoint: "0.0.0.0:1", max_recv_msg_size_mib: 16, write_buffer_size: 1000, tls: null}
      http: {max_request_body_size: 12345, cors: {allowed_origins: ["https://*"]}}
  jaeger:
    protocols: {grpc: null, thrift_http: null, thrift_compact: null, thrift_binary: null}
  zipkin:
  filelog:
    include: [/var/log/*.log]
    max_log_size: 2MiB
    operators:
      - {type: regex_parser, regex: '^(?P<level>\w+) "', severity: {parse_from: attributes.level}}
    ordering_criteria: {regex: '(?P<n>\d+)', sort_by: [{regex_key: n, sort_type: numeric}]}
  kafka:
    brokers: [kafka:9092]
    auth: {sasl: {mechanism: PLAIN, username: u, password: "123"}}
    logs: {topics: [a, ^b], encoding: text}
    message_marking: {after: true}
processors:
  batch:
  batch/large: {send_batch_size: 10000, timeout: 0}
  memory_limiter: {check_interval: 1s, limit_mib: 4000, spike_limit_mib: 800}
  cumulativetodelta:
  probabilistic_sampler: {sampling_percentage: 12.5, hash_seed: 22}
  attributes:
    include: {match_type: strict, attributes: [{key: a, value: true}]}
    actions: [{key: a, value: 1.5, action: insert}, {key: b, action: hash}]
  filter:
    traces: {span: ['name == "health"']}
  filter/flat:
    log_conditions: ['log.body == "a"']
  transform:
    trace_statements: ['set(span.name, "a")', 'set(resource.attributes["b"], 1)']
    log_statements: [{context: log, statements: ['set(body, "a")']}]
  tail_sampling:
    decision_cache: {sampled_cache_size: 100}
    policies:
      - {name: slow, type: latency, latency: {threshold_ms: 500}}
      - {name: both, type: and, and: {and_sub_policy: [{name: a, type: always_sample}]}}
connectors:
  count:
    logs: {errors: {conditions: [severity_number >= 17], attributes: [{key: env, default_value: none}]}, all: null}
  spanmetrics:
    dimensions: [{name: http.method, default: GET}]
    histogram: {explicit: {buckets: [100us, 1s]}}
exporters:
  debug: {verbosity: detailed}
  otlp:
    endpoint: tempo:4317
    timeout: 7s
    headers: [{name: a, value: b}]
    tls: {server_name_override: tempo}
    keepalive: {time: 20s}
  otlphttp: {endpoint: "https://example.org", timeout: 7s, headers: {a: b}, sending_queue: {num_consumers: 2}}
  file: {path: /data/a.json, rotation: null}
  syslog: {endpoint: example.org, network: udp}
  kafka:
    producer: {required_acks: all}
    record_partitioner: {round_robin: {}}
    traces: {topic: spans, encoding: jaeger_proto}
