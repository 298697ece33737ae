# The test replaces RECEIVER with the address of its server.
excludeNamespaces: [hidden]
otlp: {enabled: false}
metrics:
  url: https://RECEIVER/metrics
  auth: {existingSecret: a, caKey: ca}
  settings:
    sigv4: {region: eu-west-1, access_key: {secretKey: id}, secret_key: {secretKey: secret}}
    metadata_config: {send: false}
    queue_config: {batch_send_deadline: 100ms}
  extraEndpoints:
    second:
      url: https://RECEIVER/second
      auth: {existingSecret: a, caKey: ca}
      settings:
        tls_config: {cert_file: {secretKey: crt}, key_file: {secretKey: key}}
        metadata_config: {send: false}
        queue_config: {batch_send_deadline: 100ms}
  keep: [app_.+]
  drop: [app_unwanted]
  rules: [{action: labeldrop, regex: uid}]
  tenantLabel: namespace
  aggregation:
    interval: 1s
    delay: 1s
    rules: [{match: app_queue, without: [pod], function: sum}]
  forwardTo: prometheus.relabel.own.receiver
  kubelet: {enabled: false}
  cadvisor: {enabled: false}
  apiServer: {enabled: false}
  hosts: {enabled: false}
  annotatedPods: {enabled: false}
  self: {enabled: false}
logs:
  url: https://RECEIVER/logs
  auth: {existingSecret: a, caKey: ca}
  settings:
    oauth2:
      client_id: {secretKey: id}
      client_secret: {secretKey: secret}
      token_url: https://RECEIVER/token
      tls_config: {ca_file: {secretKey: crt}}
  stages:
    - drop: {expression: DEBUG}
    - match:
        selector: '{namespace="shop"}'
        stages:
          - replace: {expression: 'password=(\S+)', replace: redacted}
  tenantLabel: namespace
  events: {enabled: false}
extraConfig: |
  prometheus.exporter.static "app" {
    text = `app_queue{namespace="shop",pod="a",uid="unwanted"} 1
  app_size{namespace="hidden",pod="unwanted"} 1
  app_unwanted{namespace="shop"} 1
  other_unwanted{namespace="shop"} 1
  `
  }

  prometheus.scrape "app" {
    targets         = prometheus.exporter.static.app.targets
    forward_to      = [prometheus.relabel.all_metrics.receiver]
    scrape_interval = "500ms"
    scrape_timeout  = "500ms"
  }

  prometheus.relabel "own" {
    forward_to = [prometheus.remote_write.default.receiver]

    rule {
      target_label = "via"
      replacement  = "own_component"
    }
  }
