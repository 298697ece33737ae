# Every kind of authentication, and the values for objects.
excludeNamespaces: [a, b]
commonLabels: {team: platform}
extraArgs: [--stability.level, experimental, --cluster.name=a]
extraEnv: [{name: A, valueFrom: {secretKeyRef: {name: later, key: a}}}]
extraPorts: [{name: syslog, port: 1514, protocol: UDP}]
extraObjects: [{apiVersion: v1, kind: LimitRange, metadata: {name: "{{ text }}"}}]
image: {digest: "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"}
controller: {maxUnavailable: 10%}
serviceAccount: {create: false, name: existing}
otlp: {hostOnly: true}
metrics:
  url: https://metrics/write
  tenant: shop
  auth: {existingSecret: one, caKey: ca.crt}
  settings:
    headers: {X-Team: platform}
    queue_config: {capacity: 2000000}
    tls_config: {cert_file: {secretKey: tls.crt}, key_file: {secretKey: tls.key}}
  extraEndpoints:
    aws:
      url: https://aws/write
      auth: {existingSecret: aws}
      settings:
        sigv4: {region: eu-west-1, access_key: {secretKey: id}, secret_key: {secretKey: key}}
    azure:
      url: https://azure/write
      auth: {existingSecret: azure}
      settings:
        azuread:
          oauth: {client_id: 00000000-0000-0000-0000-000000000000, tenant_id: a, client_secret: {secretKey: key}}
    google:
      url: https://google/write
      settings: {google_iam: {}}
logs:
  url: https://logs/push
  attachPodLabels: [app.kubernetes.io/name]
  auth: {existingSecret: two}
  settings: &oauth2
    oauth2: {client_id: divvy, token_url: "https://login/token", client_secret_file: {secretKey: key}}
traces:
  url: https://traces
  auth: {existingSecret: two}
  settings: *oauth2
  extraEndpoints:
    aws:
      url: https://aws
      settings:
        sigv4: {region: eu-west-1, service: xray}
