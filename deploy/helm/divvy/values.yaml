# Set at least one of metrics.url, logs.url and traces.url. docs/kubernetes.md is the guide.

# standard: the parts, job names and labels that the standard Kubernetes dashboards and alerts need.
# minimal: the same, with only the metrics that those use, and all metrics of your applications.
# Empty: the parts and labels of version 0.4.0.
preset: ""

# For more than 50 hosts. The DaemonSet becomes an agent for the metrics and logs of its host, and
# a Deployment of controller.replicas pods collects the rest. That one can autoscale.
largeCluster:
  enabled: false
  # Of the Deployment. Empty resources: requests of 250m and 1Gi, and a limit of 2Gi. It has
  # the agents' affinity, and by default their nodeSelector.
  resources: {}
  nodeSelector: {}
  tolerations: []
  # Further components for the agents. extraConfig is for the Deployment, and so are the
  # extraPorts without a hostPort.
  agentConfig: ""

# Limits annotated pods, monitors, pod logs and events to these namespaces, which must
# exist. Empty: all.
namespaces: []
# Drops the series, lines and events whose label namespace is one of these, and the OTLP of
# their pods. Their annotated pods are not scraped, and their logs are not read.
excludeNamespaces: []
# Namespaces whose pods and monitors may describe other namespaces, as your own kube-state-metrics
# does. kube-system and the release's namespace always may.
trustedNamespaces: []

# Labels for all series and log lines, and resource attributes for spans, such as {cluster: eu-1}.
externalLabels: {}

metrics:
  # Remote write URL, such as http://prometheus.monitoring:9090/api/v1/write. Empty: no
  # metrics. The queued data follows a change of the URL.
  url: ""
  # Sent as the header X-Scope-OrgID.
  tenant: ""
  # Credentials from a Secret in the release's namespace. Name the keys that it has. New
  # contents apply without a restart.
  auth:
    existingSecret: ""
    usernameKey: "" # with passwordKey: basic authentication
    passwordKey: ""
    tokenKey: "" # a bearer token
    tenantKey: "" # in place of tenant
    caKey: "" # the authority that signed the receiver's certificate
  # Further arguments and blocks of the endpoint in prometheus.remote_write, such as
  # {sigv4: {region: eu-west-1}}. {secretKey: KEY} stands for a key of auth.existingSecret.
  settings: {}
  # Further receivers by name, each with url, and optionally tenant, auth and settings. A
  # name has lower-case letters and digits, and identifies the queue.
  extraEndpoints: {}

  # The following steps apply in this order to the series of all parts.
  # Regular expressions for whole metric names. An empty keep keeps all.
  keep: []
  drop: []
  # namespace: the tenant of a series is the namespace of its source, and monitors reach only
  # the pods of their own. Series without a namespace go to tenant.
  tenantLabel: ""
  # Relabel rules, such as {action: labeldrop, regex: uid}.
  rules: []
  # The rules of prometheus.aggregate, and optionally its interval and delay.
  aggregation:
    rules: []
  # The rules that divvy fleet volume --rules --output reduce.yaml writes.
  reduce: {}
  # A receiver in extraConfig that gets the series in place of the writer.
  forwardTo: ""

  # In seconds or minutes. A monitor can set its own.
  scrapeInterval: 30s

  # Further metrics that the preset minimal keeps, as regular expressions for their names.
  addToMinimal: []
  # Labels of pods, such as [team, app.kubernetes.io/name], that are added to kube_pod_labels
  # and to the series of annotations and monitors. Punctuation becomes _.
  attachPodLabels: []

  # Pods named kube-state-metrics or node-exporter are not scraped while a part replaces them.
  # These regular expressions for NAMESPACE/SERVICE or NAMESPACE/POD make exceptions.
  alwaysScrape: []

  # The parts. jobName sets the label job; the comment beside it has the default. Each part, also
  # of logs and otlp, takes settings: arguments and blocks of its component, such as
  # {scrape_interval: 1m}. docs/kubernetes.md lists the components.
  kubelet:
    enabled: true
    jobName: "" # kubelet
    # Verifies the certificates of kubelets with the cluster's authority, also for
    # cAdvisor. With kubeadm and kind they are self-signed by default, and would fail.
    verifyCertificate: false
  cadvisor:
    enabled: true
    jobName: "" # kubelet; without a preset, cadvisor
  apiServer:
    enabled: true
    jobName: "" # apiserver; without a preset, kube-apiserver
  # The next four parts scrape their addresses, or else their pods in kube-system. auto: on with
  # addresses, or with a preset if the pods serve metrics to other hosts during the install or
  # upgrade. helm template cannot check that, so set true there.
  scheduler:
    enabled: auto
    jobName: "" # kube-scheduler
    addresses: [] # such as ["10.0.0.1:10259"]
  controllerManager:
    enabled: auto
    jobName: "" # kube-controller-manager
    addresses: [] # such as ["10.0.0.1:10257"]
  etcd:
    enabled: auto
    jobName: "" # kube-etcd
    addresses: [] # such as ["10.0.0.1:2381"]
  kubeProxy:
    enabled: auto
    jobName: "" # kube-proxy
    addresses: [] # such as ["10.0.0.1:10249"]
  coreDNS:
    enabled: auto # on with a preset
    jobName: "" # coredns
  # The state of objects. While it is on, an existing kube-state-metrics is not scraped.
  kubeState:
    enabled: auto # on with a preset
    jobName: "" # kube-state-metrics
    # Any of secrets, configmaps and endpoints. Each divvy pod may then read their contents.
    extraResources: []
  # Only a DaemonSet has this part.
  hosts:
    enabled: true
    jobName: "" # node-exporter
    # Mounts the host's root file system read-only, for node_filesystem_* and node_os_*. Turn it
    # off where / is no shared mount, as in Docker Desktop: the pod would not start.
    mountRoot: true
  # Pods with the annotation prometheus.io/scrape: "true", and
  # optionally prometheus.io/port, prometheus.io/path and prometheus.io/scheme.
  annotatedPods:
    enabled: true
    jobName: "" # kubernetes-pods
  # The endpoints of Services with the same annotations. Each divvy pod then watches all Services
  # and their endpoints, and with attachPodLabels or tenantLabel all pods.
  annotatedServices:
    enabled: auto # on with a preset
    jobName: "" # kubernetes-service-endpoints
  # PodMonitors, ServiceMonitors and Probes.
  monitors:
    enabled: true
    # Reads only the kinds whose definitions exist during the install or upgrade. Set it
    # to false for helm template, which does not query the cluster.
    detect: true
    # Namespaces in which divvy may read any Secret and ConfigMap by name. Monitors that
    # refer to credentials or certificates need that. ["*"]: all.
    readSecretsIn: []
    # Lets ServiceMonitors name files, as in bearerTokenFile. Anyone who can create one can
    # then obtain divvy's token and any other file of its pods.
    allowArbitraryFileAccess: false
    # As scrapeClasses of the Prometheus Operator, such as {name: mesh, tlsConfig: {caFile: /certs/ca}}.
    # Credentials are files; mount them with extraVolumes.
    scrapeClasses: []
  # divvy's own metrics. The mixin needs them.
  self:
    enabled: true
    jobName: "" # the name of the workload

logs:
  # URL of Loki's push API, such as http://loki.monitoring:3100/loki/api/v1/push. Empty:
  # no logs.
  url: ""
  # As in metrics.
  tenant: ""
  auth:
    existingSecret: ""
    usernameKey: ""
    passwordKey: ""
    tokenKey: ""
    tenantKey: ""
    caKey: ""
  # Of the endpoint in loki.write.
  settings: {}
  extraEndpoints: {}

  # Labels of pods to add to their lines. app.kubernetes.io/name becomes app_kubernetes_io_name.
  attachPodLabels: []
  # As in metrics.
  tenantLabel: ""
  # Stages of loki.process for the lines of all parts, such as {drop: {expression: DEBUG}}.
  stages: []
  # As in metrics, after the stages.
  rules: []
  forwardTo: ""

  pods:
    enabled: true
    # files, api, or auto: files in a DaemonSet, and otherwise api.
    source: auto
    # On hosts with Docker, the files are links to this directory. Empty: it is not mounted.
    dockerDirectory: /var/lib/docker/containers
  # job="kubernetes-events"
  events:
    enabled: true

traces:
  # URL of a receiver of OTLP over HTTP, such as http://tempo.monitoring:4318. Empty: no
  # traces.
  url: ""
  # As in metrics.
  tenant: ""
  auth:
    existingSecret: ""
    usernameKey: ""
    passwordKey: ""
    tokenKey: ""
    tenantKey: ""
    caKey: ""
  # Of the client in otelcol.exporter.otlphttp; oauth2 and sigv4 as in otelcol.auth.
  settings: {}
  extraEndpoints: {}
  # An input in extraConfig that gets the traces in place of the exporters.
  forwardTo: ""

# The Service NAME-otlp accepts OTLP on the ports 4317 (gRPC) and 4318 (HTTP). It forwards
# each signal to its URL above, and rejects a signal that has none.
otlp:
  enabled: true
  # Adds the namespace, pod and workload of the sender. A divvy pod watches all pods once it has
  # received OTLP. A tenantLabel turns this on.
  podMetadata: true
  # In a DaemonSet, senders reach only the divvy pod of their host, which then watches only
  # the pods there. They must retry while that pod is replaced.
  hostOnly: false

# Further components. They can forward to prometheus.remote_write.default.receiver,
# loki.write.default.receiver and otelcol.exporter.otlphttp.default.input, if the
# signal has a URL. Grant their permissions with rbac.extraRules.
extraConfig: ""
# Further flags of divvy run.
extraArgs: []
extraEnv: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
# Port 12345, in the pods and Services. Behind a service mesh, use tcp-divvy and tcp.
port:
  name: http
  appProtocol: ""
# Ports of the pods and of the Service NAME-extra, such as {name: syslog, port: 1514}, and
# optionally protocol, appProtocol and hostPort.
extraPorts: []
# Further Kubernetes objects. They are not templates.
extraObjects: []
# Labels for the chart's objects and pods.
commonLabels: {}

# A Job that runs divvy validate before each install and upgrade.
validation:
  enabled: true
  # Empty: those of the divvy pods.
  resources: {}

image:
  repository: ghcr.io/divvy-collector/divvy
  # Empty: the chart's appVersion.
  tag: ""
  # Such as sha256:0123…. It takes precedence over the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The name of the workload, and the prefix of other names. Empty: the name of the release,
# with -divvy unless it contains that.
fullnameOverride: ""
# The label app.kubernetes.io/name, which selects the pods and cannot change. Empty: divvy, or with
# fullnameOverride the alias that a parent chart gives to this one.
nameLabel: ""

controller:
  # daemonset, statefulset or deployment. A DaemonSet mounts directories of the host and runs
  # as user 0 without capabilities. The others meet the restricted pod security standard.
  type: daemonset
  # Not for a DaemonSet, and not with autoscaling.
  replicas: 3
  # The number or percentage of pods that a rollout stops at a time, such as 10%. Empty: 1, or 10% of
  # the agents of largeCluster, but a Deployment starts a new pod first.
  # A StatefulSet needs the feature gate MaxUnavailableStatefulSet.
  maxUnavailable: ""
  # A stopping pod has 20 seconds less than this to deliver its queues or hand them to a peer.
  terminationGracePeriodSeconds: 60

# Queues and read positions: a directory of the host for a DaemonSet, a claim for a
# StatefulSet, and an emptyDir for a Deployment.
storage:
  # For each pod, in Gi. The queues of all endpoints share 80 % of it equally, and
  # drop their oldest data beyond that. Kubernetes rejects a change for a StatefulSet.
  size: 5Gi
  # For a StatefulSet. Empty: the default class.
  className: ""
  # A DaemonSet uses NAMESPACE/NAME below this directory. helm uninstall does not delete it.
  # Empty: an emptyDir, so each new pod sends the log files of its host again.
  hostPath: /var/lib/divvy

# Near its memory limit, divvy rejects new series and large requests.
resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    memory: 512Mi

nodeSelector:
  kubernetes.io/os: linux
# Empty: a DaemonSet tolerates all taints.
tolerations: []
# Without a required nodeAffinity, a DaemonSet avoids the nodes of Fargate and Virtual Kubelet.
affinity: {}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
# Each replaces the chart's own context unless it is empty.
podSecurityContext: {}
securityContext: {}

# Allows one eviction at a time. For a DaemonSet, Kubernetes supports only a minimum: one pod.
podDisruptionBudget:
  enabled: true

serviceAccount:
  create: true
  # Empty: the name of the workload.
  name: ""
  annotations: {}

rbac:
  # Whether the chart creates roles and their bindings.
  create: true
  # Rules that are added to the ClusterRole.
  extraRules: []

# The cluster that the divvy pods form.
cluster:
  # Whether a pod needs a secret to join; false requires tls.enabled. During the rollout that
  # changes this, old and new pods form separate clusters.
  useSecret: true
  # A Secret whose key "secret" has at least 16 bytes. Empty: Kubernetes generates one.
  existingSecret: ""
  # host, zone, "off", or auto: host in a DaemonSet, and otherwise off.
  locality: auto
  # Whether each pod discovers only the pods that it scrapes or would inherit: true, false,
  # or auto: true in a DaemonSet.
  shareDiscovery: auto
  # Fewer pods than this scrape nothing for up to waitTimeout. auto: more than half of
  # the replicas or minReplicas, if those are at least 3; 0 in a DaemonSet.
  waitForSize: auto
  waitTimeout: 60s

# The web pages and the API on port 12345.
http:
  # Other pods get only readiness, divvy's own metrics and the number for autoscalers, unless they
  # have the password. kubectl exec and port-forward need none. If false, a password applies to
  # every client and all but readiness, and without one any pod can read all targets.
  restrictClients: true
  # A Secret with the keys username and password. New contents apply without a restart.
  existingSecret: ""

# TLS between the pods and for the web pages on port 12345, but not for OTLP. During the
# rollout that turns it on or off, old and new pods form separate clusters.
tls:
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for serverName,
  # for both servers and clients.
  existingSecret: ""
  # In place of existingSecret: an issuer of cert-manager that provides ca.crt, such as
  # {name: my-ca, kind: ClusterIssuer}.
  issuerRef: {}
  # Empty: NAME.NAMESPACE.svc.
  serverName: ""

# Restricts incoming connections. The divvy pods can always reach each other.
networkPolicy:
  enabled: false
  # Further clients of port 12345, such as KEDA, in the format of a policy's "from".
  httpFrom: []
  # Clients of the OTLP ports. Empty: all.
  otlpFrom: []
  # Further ingress rules, for the listeners of extraConfig.
  extraIngress: []

# Scales a StatefulSet or Deployment to the number of pods that divvy reports as needed.
autoscaling:
  minReplicas: 3
  maxReplicas: 10
  # The number of pods if the chart finds no workload, as with helm template. 0: the manifest
  # has no number, so turning autoscaling on in that way leaves one pod at first.
  initialReplicas: 0
  # A ScaledObject that queries the pods.
  keda:
    enabled: false
  # A HorizontalPodAutoscaler. Your metrics adapter must serve the maximum of
  # divvy_balance_needed_nodes over the pods as an external metric.
  hpa:
    enabled: false

# Alerts and dashboards for divvy itself.
mixin:
  # A PrometheusRule.
  rules:
    enabled: false
    labels: {}
  # A ConfigMap for each dashboard, for Grafana's sidecar.
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"
