# The test replaces RECEIVER with the address of its server.
preset: standard
excludeNamespaces: [hidden]
trustedNamespaces: [monitoring]
controller: {type: deployment}
metrics:
  url: http://RECEIVER/metrics
  tenant: platform
  tenantLabel: namespace
  scrapeInterval: 1s
  settings:
    metadata_config: {send: false}
    queue_config: {batch_send_deadline: 100ms}
  rules: [{action: labelkeep, regex: __name__|.*namespace|job|instance}]
  kubelet: {enabled: false}
  cadvisor: {enabled: false}
  apiServer: {enabled: false}
  coreDNS: {enabled: false}
  kubeState: {enabled: false}
  self: {enabled: false}
  monitors: {detect: false}
logs:
  url: http://RECEIVER/logs
  tenant: platform
  tenantLabel: namespace
  stages:
    - regex: {expression: 'namespace=(?P<namespace>\w+)'}
    - labels: {values: {namespace: ""}}
  pods: {enabled: false}
  events: {enabled: false}
