# Turns on the options that are off by default.
namespaces: [shop, bank]
externalLabels: {cluster: eu-1}
metrics:
  url: https://metrics/write
  scrapeInterval: 5s
  auth: {existingSecret: one, usernameKey: u, passwordKey: p, tenantKey: t, caKey: c}
  kubelet: {verifyCertificate: true}
  hosts: {mountRoot: false}
  monitors:
    detect: false
    readSecretsIn: [shop]
    allowArbitraryFileAccess: true
    scrapeClasses:
      - name: mesh
        default: true
        fallbackScrapeProtocol: PrometheusText1.0.0
        tlsConfig: {ca: {}, cert: {}, caFile: /ca, certFile: /cert, keyFile: /key, insecureSkipVerify: true}
        authorization: {type: Bearer, credentialsFile: /token}
        attachMetadata: {node: true}
        relabelings: [{sourceLabels: [a], targetLabel: camelCase, action: Replace}]
        metricRelabelings: []
logs:
  url: https://logs/push
  tenant: shop
  auth: {existingSecret: two, tokenKey: t}
traces:
  url: https://traces
  auth: {existingSecret: one, usernameKey: u, passwordKey: p, tenantKey: t, caKey: c}
otlp: {podMetadata: false}
tls: {enabled: true, issuerRef: {name: ca}}
networkPolicy: {enabled: true, httpFrom: [{namespaceSelector: {}}]}
mixin: {rules: {enabled: true}, dashboards: {enabled: true}}
