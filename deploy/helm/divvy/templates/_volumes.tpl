{{/* The directories of the host that the parts read, by the name of their volume. */}}
{{- define "divvy.pod.hostDirectories" -}}
{{- if .Parts.logFiles }}
pod-logs: {host: /var/log/pods, mount: /var/log/pods}
{{- with dig "dockerDirectory" "/var/lib/docker/containers" .Values.logs.pods }}
docker-logs: {host: {{ quote . }}, mount: {{ quote . }}}
{{- end }}
{{- end }}
{{- if .Parts.hosts }}
host-proc: {host: /proc, mount: /host/proc}
host-sys: {host: /sys, mount: /host/sys}
{{- if .Values.metrics.hosts.mountRoot }}
host-root: {host: /, mount: /host/root, propagation: HostToContainer}
{{- end }}
{{- end }}
{{- end -}}

{{/* The Secrets, by their directory below /etc/divvy-secrets. Each maps file names to keys. */}}
{{- define "divvy.pod.secrets" -}}
{{- $name := include "divvy.name" . -}}
{{- if .Values.cluster.useSecret }}
cluster:
  name: {{ .Values.cluster.existingSecret | default (print $name "-cluster") | quote }}
  files: {secret: secret}
{{- end }}
{{- if .Values.tls.enabled }}
tls:
  name: {{ .Values.tls.existingSecret | default (print $name "-tls") | quote }}
  files: {ca.crt: ca.crt, tls.crt: tls.crt, tls.key: tls.key}
{{- end }}
{{- with (.Values.http).existingSecret }}
http:
  name: {{ quote . }}
  files: {username: username, password: password}
{{- end }}
{{- range include "divvy.endpoints" . | fromJsonArray }}
{{- $auth := .auth }}
{{- if $auth.existingSecret }}
{{ .id }}:
  name: {{ quote $auth.existingSecret }}
  files:
    {{- range .keys }}
    keys/{{ . }}: {{ quote . }}
    {{- end }}
    {{- range $file := list "username" "password" "token" "tenant" "ca" }}
    {{- with get $auth (print $file "Key") }}
    {{ $file }}: {{ quote . }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Argument: an entry of divvy.pod.secrets. */}}
{{- define "divvy.pod.secretSource" -}}
secretName: {{ quote .name }}
items:
  {{- range $file, $key := .files }}
  - key: {{ quote $key }}
    path: {{ $file }}
  {{- end }}
{{- end -}}

{{- define "divvy.pod.volumeMounts" -}}
- name: config
  mountPath: /etc/divvy
- name: data
  mountPath: /var/lib/divvy
{{- range $name, $_ := include "divvy.pod.secrets" . | fromYaml }}
- name: {{ $name }}-secret
  mountPath: /etc/divvy-secrets/{{ $name }}
{{- end }}
{{- range $name, $directory := include "divvy.pod.hostDirectories" . | fromYaml }}
- name: {{ $name }}
  mountPath: {{ $directory.mount }}
  readOnly: true
  {{- with $directory.propagation }}
  mountPropagation: {{ . }}
  {{- end }}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "divvy.pod.volumes" -}}
- name: config
  configMap:
    name: {{ include "divvy.name" . }}{{ include "divvy.roleSuffix" . }}
{{- if and .Parts.daemonSet .Values.storage.hostPath }}
- name: data
  hostPath:
    path: {{ list .Values.storage.hostPath .Release.Namespace (include "divvy.name" .) | join "/" | clean | quote }}
    type: DirectoryOrCreate
{{- else if ne .Values.controller.type "statefulset" }}
- name: data
  emptyDir:
    sizeLimit: {{ .Values.storage.size }}
{{- end }}
{{- range $name, $secret := include "divvy.pod.secrets" . | fromYaml }}
- name: {{ $name }}-secret
  {{- if and (eq $name "cluster") (not $.Values.cluster.existingSecret) }}
  # The second source replaces the file of the first if it has the key "secret".
  projected:
    sources:
      - secret:
          name: {{ print $secret.name "-token" | quote }}
          items:
            - key: token
              path: secret
      - secret:
          name: {{ quote $secret.name }}
          optional: true
  {{- else }}
  secret:
    {{- include "divvy.pod.secretSource" $secret | nindent 4 }}
  {{- end }}
{{- end }}
{{- range $name, $directory := include "divvy.pod.hostDirectories" . | fromYaml }}
- name: {{ $name }}
  hostPath:
    path: {{ $directory.host }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}
