{{- /* make update copies the directory mixin from deploy/mixin. */ -}}
{{- if .Values.mixin.rules.enabled }}
{{- $rules := .Files.Get "mixin/rules.yaml" | fromYaml }}
{{- $alerts := .Files.Get "mixin/alerts.yaml" | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "divvy.metadata" (list . "") }}
    {{- with .Values.mixin.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    {{- concat $rules.groups $alerts.groups | toYaml | nindent 4 }}
{{- end }}

{{- if .Values.mixin.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "mixin/dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
{{ include "divvy.metadata" (list $ (base $path | trimSuffix ".json" | replace "divvy-" "-dashboard-")) }}
    {{- with $.Values.mixin.dashboards.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  {{ base $path }}: {{ $.Files.Get $path | quote }}
{{- end }}
{{- end }}
