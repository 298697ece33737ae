{{/* The name of the workload. A StatefulSet allows 52 characters. */}}
{{- define "divvy.name" -}}
{{- $name := .Release.Name | replace "." "-" -}}
{{- if not (contains "divvy" $name) -}}
{{- $name = printf "%s-divvy" $name -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of objects outside the release's namespace. Neither of its parts can contain a colon. */}}
{{- define "divvy.globalName" -}}
{{ .Release.Namespace }}:{{ include "divvy.name" . }}
{{- end -}}

{{/*
Two aliases in one release must select different pods, and need fullnameOverride for different names.
A single alias without that keeps its selector, which Kubernetes does not allow to change.
*/}}
{{- define "divvy.nameLabel" -}}
{{ .Values.nameLabel | default (empty .Values.fullnameOverride | ternary "divvy" .Chart.Name) }}
{{- end -}}

{{- define "divvy.selector" -}}
app.kubernetes.io/name: {{ include "divvy.nameLabel" . | toYaml }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end -}}

{{- define "divvy.labels" -}}
{{ include "divvy.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | quote }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The metadata of an object in the release's namespace. Arguments: the context, and a suffix of the name. */}}
{{- define "divvy.metadata" -}}
{{- $ := index . 0 -}}
metadata:
  name: {{ include "divvy.name" $ }}{{ index . 1 }}
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "divvy.labels" $ | nindent 4 }}
{{- end -}}

{{- define "divvy.kind" -}}
{{ get (dict "daemonset" "DaemonSet" "statefulset" "StatefulSet" "deployment" "Deployment") .Values.controller.type }}
{{- end -}}

{{- define "divvy.portName" -}}
{{ (.Values.port).name | default "http" }}
{{- end -}}

{{- define "divvy.serverName" -}}
{{ .Values.tls.serverName | default (printf "%s.%s.svc" (include "divvy.name" .) .Release.Namespace) }}
{{- end -}}

{{- define "divvy.serviceAccount" -}}
{{- with .Values.serviceAccount.name }}{{ quote . }}{{ else }}{{ include "divvy.name" . }}{{ end -}}
{{- end -}}

{{/* Empty if the argument is false. After helm upgrade --reuse-values, newer values have no default. */}}
{{- define "divvy.isOnByDefault" -}}
{{- if ne (toString .) "false" }}true{{ end -}}
{{- end -}}
