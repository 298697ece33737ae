# make manifests generates config.alloy, rbac.yaml, secret.yaml and statefulset.yaml from the chart
# with these values.
image: {repository: divvy, tag: latest, pullPolicy: ""}
controller: {type: statefulset}
storage: {size: 10Gi}
resources:
  limits: {memory: 1Gi}
otlp: {enabled: false}
metrics:
  url: http://prometheus.monitoring.svc:9090/api/v1/write
  scrapeInterval: 1m
  apiServer: {enabled: false}
  annotatedPods: {enabled: false}
  monitors: {detect: false, readSecretsIn: ["*"]}
  self: {enabled: false} # podmonitor.yaml does that
# Users edit config.alloy, so the account also has the permissions of other components.
rbac:
  extraRules:
    - {apiGroups: [monitoring.coreos.com], resources: [scrapeconfigs, prometheusrules, alertmanagerconfigs], verbs: [list, watch]}
    - {apiGroups: [""], resources: [endpoints, events, namespaces], verbs: [list, watch]}
    - {apiGroups: [""], resources: [pods, pods/log], verbs: [get]}
    - {nonResourceURLs: [/metrics], verbs: [get]}
