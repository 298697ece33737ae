preset: minimal
envFrom: [{secretRef: {name: proxy}}]
port: {name: tcp-divvy, appProtocol: tcp}
metrics:
  attachPodLabels: [team]
  alwaysScrape: [flux/kube-state-metrics]
  aggregation:
    rules: [{match: orders_total, without: [instance]}]
  drop: [go_gc_.+]
  cadvisor:
    settings: {scrape_interval: 5s, honor_labels: false, tls_config: {server_name: kubelet}}
  annotatedPods:
    settings: {scrape_native_histograms: true}
  kubeState:
    settings: {labels_allowlist: {nodes: [pool]}, scrape: {scrape_interval: 2m}}
  hosts:
    settings: {enable_collectors: [processes], textfile: {directory: /host/root/var/lib/textfiles}}
  monitors:
    detect: false
    settings: {selector: {match_labels: {team: shop}}, scrape: {scrape_native_histograms: true}}
logs:
  events:
    settings: {log_format: json}
otlp:
  settings: {grpc: {max_recv_msg_size: 16MiB}}
