{{- /*
A template that the test adds to the chart. It renders the configuration for each subset of the
switches, with each source of pod logs if those are on. The bits of a number select the subset.
*/ -}}
{{- $v := deepCopy .Values -}}
{{- $m := $v.metrics -}}
{{- $switches := list $v.logs.pods $v.logs.events $v.otlp $m.kubelet $m.cadvisor $m.apiServer $m.hosts $m.annotatedPods $m.monitors $m.self -}}
{{- $context := dict "Values" $v "Release" .Release "Capabilities" .Capabilities -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: combinations
data:
{{- range $subset := until 1024 }}
{{- $bits := $subset }}
{{- range $switches }}
{{- $_ := set . "enabled" (eq (mod $bits 2) 1) }}
{{- $bits = div $bits 2 }}
{{- end }}
{{- range $source := ternary (list "files" "api") (list "auto") $v.logs.pods.enabled }}
{{- $_ := set $v.logs.pods "source" $source }}
  subset_{{ $subset }}_{{ $source }}: {{ include "divvy.config" $context | quote }}
{{- end }}
{{- end }}
