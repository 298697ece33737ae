{{/*
The template of the pods. It has no checksum of the configuration, because divvy applies a
changed ConfigMap itself. The templates in this file get the context with the field Parts.
*/}}
{{- define "divvy.pod" -}}
{{- $v := .Values -}}
metadata:
  labels:
    {{- include "divvy.workloadSelector" . | nindent 4 }}
    {{- if .Parts.agent }}
    divvy/role: agent
    {{- else if or .Parts.daemonSet .Parts.shared }}
    divvy/member: "true"
    {{- end }}
    {{- with merge dict ($v.podLabels | default dict) ($v.commonLabels | default dict) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $v.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceAccountName: {{ include "divvy.serviceAccount" . }}
  enableServiceLinks: false
  # A pod leaves the cluster within 15 seconds. Then it has
  # --feature.component-shutdown-deadline to deliver its queues or hand them to a peer.
  terminationGracePeriodSeconds: {{ include "divvy.pod.stopDelay" . | int | add $v.controller.terminationGracePeriodSeconds }}
  {{- with $v.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- include "divvy.pod.scheduling" . | trim | nindent 2 }}
  securityContext:
    {{- include "divvy.pod.securityContext" . | trim | nindent 4 }}
  containers:
    - name: divvy
      {{- include "divvy.pod.container" . | nindent 6 }}
  volumes:
    {{- include "divvy.pod.volumes" . | nindent 4 }}
{{- end -}}

{{/*
Turning largeCluster off deletes all shared pods at once. They keep running for these seconds, in
which an agent stops and returns as a member that can take their backlogs.
*/}}
{{- define "divvy.pod.stopDelay" -}}
{{- if and .Parts.shared (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) -}}
{{ add .Values.controller.terminationGracePeriodSeconds 30 }}
{{- end -}}
{{- end -}}

{{/* As JSON. A pod of a DaemonSet never starts on a virtual node, and would block every rollout. */}}
{{- define "divvy.pod.affinity" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy -}}
{{- if eq .Values.controller.type "daemonset" -}}
{{- $term := dict "matchExpressions" (list
  (dict "key" "eks.amazonaws.com/compute-type" "operator" "NotIn" "values" (list "fargate"))
  (dict "key" "type" "operator" "NotIn" "values" (list "virtual-kubelet"))) -}}
{{- $required := dict "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" (list $term)) -}}
{{- $affinity = merge $affinity (dict "nodeAffinity" $required) -}}
{{- end -}}
{{- toJson $affinity -}}
{{- end -}}

{{- define "divvy.pod.scheduling" -}}
{{- with include "divvy.pod.affinity" . | fromJson }}
{{ dict "affinity" . | toYaml }}
{{- end }}
{{- range $field := list "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- if not .Parts.daemonSet }}
# The loss of a host should affect only one pod.
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "divvy.workloadSelector" . | nindent 8 }}
{{- else if not .Values.tolerations }}
tolerations:
  - operator: Exists
{{- end }}
{{- end -}}

{{- define "divvy.pod.securityContext" -}}
{{- if .Values.podSecurityContext }}
{{ toYaml .Values.podSecurityContext }}
{{- else }}
{{- if .Parts.daemonSet }}
# The logs of pods and the storage directory on the host belong to root.
runAsUser: 0
runAsGroup: 0
{{- else }}
runAsNonRoot: true
{{- /* OpenShift assigns these itself, and rejects others. */}}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
{{- end }}
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}
{{- end -}}

{{- define "divvy.pod.container" -}}
{{- $v := .Values -}}
{{ include "divvy.pod.image" . }}
args:
  {{- include "divvy.pod.args" . | nindent 2 }}
env:
  {{- include "divvy.pod.addressEnv" . | nindent 2 }}
  # Older images ignore these variables, but would reject their flags.
  - name: DIVVY_CONFIG_WATCH
    value: "true"
  {{- if include "divvy.isOnByDefault" ($v.http).restrictClients }}
  # Other pods get only readiness and metrics unless they authenticate.
  - name: DIVVY_RESTRICT_CLIENTS
    value: "true"
  {{- end }}
  {{- if and .Parts.podMetadata (not $v.otlp.hostOnly) }}
  - name: DIVVY_POD_METADATA_ON_DEMAND
    value: "true"
  {{- end }}
  {{- if $v.tls.enabled }}
  - name: DIVVY_ADDR
    value: https://127.0.0.1:12345
  {{- end }}
  {{- if and (or .Parts.daemonSet .Parts.shared) (not .Parts.agent) }}
  # The status names the hosts that have no running pod.
  - name: DIVVY_DAEMONSET_PODS
    value: {{ include "divvy.daemonSetSelector" . | quote }}
  - name: DIVVY_DAEMONSET_HOSTS
    value: {{ include "divvy.hostSelector" . | quote }}
  {{- end }}
  {{- if .Role }}
  - name: DIVVY_SCOPE_NOTE
    value: {{ include "divvy.scopeNote" . | quote }}
  {{- end }}
  {{- with $v.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with $v.envFrom }}
envFrom:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with include "divvy.pod.stopDelay" . }}
lifecycle:
  preStop:
    sleep:
      seconds: {{ . }}
{{- end }}
ports:
  - name: {{ include "divvy.portName" . }}
    containerPort: 12345
  {{- if .Parts.otlp }}
  - name: otlp-grpc
    containerPort: 4317
  - name: otlp-http
    containerPort: 4318
  {{- end }}
  {{- range $v.extraPorts }}
  - {{ set (pick . "name" "protocol" "hostPort") "containerPort" .port | toJson }}
  {{- end }}
# A pod is ready when it scrapes its share. There is no liveness probe: a restart does
# not fix unhealthy components, and peers take over from a pod that hangs.
readinessProbe:
  httpGet:
    path: /-/ready
    port: {{ include "divvy.portName" . }}
    {{- if $v.tls.enabled }}
    scheme: HTTPS
    {{- end }}
  periodSeconds: 2
  timeoutSeconds: 2
{{- with $v.resources }}
resources:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{ include "divvy.pod.containerSecurityContext" . }}
volumeMounts:
  {{- include "divvy.pod.volumeMounts" . | nindent 2 }}
{{- end -}}

{{- define "divvy.pod.image" -}}
{{- $image := .Values.image -}}
{{- $tagged := printf "%s:%s" $image.repository ($image.tag | default .Chart.AppVersion) -}}
image: {{ list $tagged $image.digest | compact | join "@" | quote }}
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end -}}

{{- define "divvy.pod.addressEnv" -}}
- name: POD_IP
  valueFrom:
    fieldRef:
      fieldPath: status.podIP
- name: K8S_NODE_NAME
  valueFrom:
    fieldRef:
      fieldPath: spec.nodeName
{{- end -}}

{{- define "divvy.pod.containerSecurityContext" -}}
securityContext:
  {{- with .Values.securityContext }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
  {{- end }}
{{- end -}}

{{- define "divvy.pod.args" -}}
{{- $v := .Values -}}
- run
- --server.http.listen-addr=0.0.0.0:12345
- --storage.path=/var/lib/divvy
- --feature.component-shutdown-deadline={{ sub $v.controller.terminationGracePeriodSeconds 20 }}s
{{- if .Parts.agent }}
- --cluster.node-name=$(K8S_NODE_NAME)
{{- else }}
{{ include "divvy.pod.clusterArgs" . }}
{{- end }}
{{- range .Values.extraArgs }}
- {{ quote . }}
{{- end }}
- /etc/divvy
{{- end -}}

{{- define "divvy.pod.clusterArgs" -}}
{{- $v := .Values -}}
- --cluster.enabled
- --cluster.join-addresses={{ include "divvy.name" . }}
- --cluster.advertise-address=$(POD_IP)
{{- if .Values.cluster.useSecret }}
- --cluster.secret-file=/etc/divvy-secrets/cluster/secret
{{- end }}
{{- if .Parts.daemonSet }}
# The next pod on a host has the same storage, so it gets the same name.
- --cluster.node-name=$(K8S_NODE_NAME)
{{- end }}
{{- if ne .Parts.locality "off" }}
- --cluster.locality={{ .Parts.locality }}
{{- end }}
{{- with include "divvy.pod.waitForSize" . | int }}
# A smaller group, as after a network split, scrapes only after the timeout. Keep the size
# above half of the replicas, and below all of them, so that a rollout does not pause.
- --cluster.wait-for-size={{ . }}
- --cluster.wait-timeout={{ $v.cluster.waitTimeout }}
{{- end }}
{{- if $v.tls.enabled }}
- --cluster.enable-tls
- --cluster.tls-ca-path=/etc/divvy-secrets/tls/ca.crt
- --cluster.tls-cert-path=/etc/divvy-secrets/tls/tls.crt
- --cluster.tls-key-path=/etc/divvy-secrets/tls/tls.key
- --cluster.tls-server-name={{ include "divvy.serverName" . }}
{{- end }}
{{- end -}}

{{/* Of two replicas, a majority would pause during each rollout. */}}
{{- define "divvy.pod.waitForSize" -}}
{{- $replicas := ternary .Values.autoscaling.minReplicas .Values.controller.replicas .Parts.autoscaled | int -}}
{{- if ne (toString .Values.cluster.waitForSize) "auto" -}}
{{ int .Values.cluster.waitForSize }}
{{- else if and (not .Parts.daemonSet) (ge $replicas 3) -}}
{{ div $replicas 2 | add1 }}
{{- end -}}
{{- end -}}
