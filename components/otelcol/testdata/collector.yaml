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
  hostmetrics:
    root_path: /
    collection_interval: 30s
    scrapers:
      cpu:
        metrics: {system.cpu.utilization: {enabled: true, attributes: [state]}, system.cpu.logical.count: {enabled: true}, system.cpu.time: {attributes: [state]}}
      memory:
      filesystem:
        exclude_mount_points: {mount_points: [/dev/*, /proc/*], match_type: regexp}
      process:
        include: {names: [divvy], match_type: strict}
        mute_process_exe_error: true
        resource_attributes: {process.owner: {enabled: false}, process.pid: {metrics_exclude: [{strict: "1"}]}}
  journald:
    directory: /var/log/journal
    units: [ssh, kubelet]
    priority: warning
    matches: [{_SYSTEMD_UNIT: ssh, _UID: "1000"}, {_TRANSPORT: kernel}]
    operators: [{type: move, from: body.MESSAGE, to: body}]
  kubeletstats:
    auth_type: serviceAccount
    endpoint: https://node:10250
    insecure_skip_verify: true
    node: node
    k8s_api_config: {auth_type: serviceAccount}
    metric_groups: [pod, volume]
    extra_metadata_labels: [container.id]
    collect_all_network_interfaces: {pod: true}
    metrics: {k8s.pod.cpu.node.utilization: {enabled: true}}
  k8s_cluster:
    node_conditions_to_report: [Ready, MemoryPressure]
    allocatable_types_to_report: [cpu, memory]
    resource_attributes: {container.id: {enabled: false}}
  k8sobjects:
    objects:
      - {name: pods, mode: pull, interval: 15m, label_selector: a=b, exclude_namespaces: [{regexp: ^kube-}]}
      - {name: events, group: events.k8s.io, mode: watch, namespaces: [default], exclude_watch_type: [DELETED]}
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
    include_collector_instance_id: false # the default of divvy's factory is not the Collector's
exporters:
  debug: {verbosity: detailed}
  otlp:
    endpoint: tempo:4317
    timeout: 7s
    headers: [{name: a, value: b}]
    tls: {server_name_override: tempo}
    keepalive: {time: 20s}
  otlphttp: {endpoint: "https://example.org", timeout: 7s, headers: {a: b}, sending_queue: {num_consumers: 2}}
  otlphttp/idle: {endpoint: "https://example.org", keepalive: {idle_conn_timeout: 7s, max_idle_conns_per_host: 3}}
  otlphttp/closing: {endpoint: "https://example.org", keepalive: {enabled: false}}
  file: {path: /data/a.json, rotation: null}
  syslog: {endpoint: example.org, network: udp}
  zipkin: {endpoint: "http://zipkin:9411/api/v2/spans", format: proto, tls: {insecure: true}}
  kafka:
    producer: {required_acks: all}
    record_partitioner: {round_robin: {}}
    traces: {topic: spans, encoding: jaeger_proto}
