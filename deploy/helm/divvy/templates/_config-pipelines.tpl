{{/*
The steps between the sources and the writers. A step exists only if a value needs it:

  metrics: prometheus.relabel.all_metrics, prometheus.aggregate.all_metrics, prometheus.relabel.reduce,
           prometheus.aggregate.reduce_INTERVAL, forwardTo, the writer
  logs:    loki.process.all_logs, loki.relabel.all_logs, forwardTo, the writer
*/}}

{{/* The receiver to which every source of metrics forwards. */}}
{{- define "divvy.metricsReceiver" -}}
{{- if include "divvy.config.metricsRules" . -}}
prometheus.relabel.all_metrics.receiver
{{- else -}}
{{ include "divvy.config.afterMetricsRules" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.afterMetricsRules" -}}
{{- if (.Values.metrics.aggregation).rules -}}
prometheus.aggregate.all_metrics.receiver
{{- else -}}
{{ include "divvy.config.afterAggregation" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.afterAggregation" -}}
{{- if .Values.metrics.reduce -}}
prometheus.relabel.reduce.receiver
{{- else -}}
{{ include "divvy.config.afterReduction" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.afterReduction" -}}
{{ .Values.metrics.forwardTo | default "prometheus.remote_write.default.receiver" }}
{{- end -}}

{{/* The receiver to which every source of logs forwards. */}}
{{- define "divvy.logsReceiver" -}}
{{- if .Values.logs.stages -}}
loki.process.all_logs.receiver
{{- else -}}
{{ include "divvy.config.afterStages" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.afterStages" -}}
{{- if include "divvy.config.rules" (list . .Values.logs) -}}
loki.relabel.all_logs.receiver
{{- else -}}
{{ include "divvy.config.afterLogsRules" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.afterLogsRules" -}}
{{ .Values.logs.forwardTo | default "loki.write.default.receiver" }}
{{- end -}}

{{/* A rule of a component. Argument: its settings. */}}
{{- define "divvy.config.ruleBlock" -}}
{{ include "divvy.config.block" (list "rule" . "") | include "divvy.config.indent" }}
{{- end -}}

{{/* The rules that metrics and logs have in common. Arguments: the context, and the values of the signal. */}}
{{- define "divvy.config.rules" -}}
{{- $signal := index . 1 -}}
{{- with (index . 0).Values.excludeNamespaces -}}
{{ include "divvy.config.ruleBlock" (dict "action" "drop" "source_labels" (list "namespace") "regex" (join "|" .)) }}
{{- end -}}
{{- if and $signal.tenantLabel (not $signal.stages) -}}
{{ include "divvy.config.setTenant" . }}
{{- end -}}
{{- range $signal.rules -}}
{{ include "divvy.config.ruleBlock" . }}
{{- end -}}
{{- if $signal.tenantLabel -}}
{{ include "divvy.config.restoreTenant" $signal.rules }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.metricsRules" -}}
{{- range $action := list "keep" "drop" -}}
{{- with $names := get $.Values.metrics $action -}}
{{- if and (eq $action "keep") $.Values.autoscaling.hpa.enabled -}}
{{- $names = append $names "divvy_balance_needed_nodes" -}}
{{- end -}}
{{ include "divvy.config.ruleBlock" (dict "action" $action "source_labels" (list "__name__") "regex" (printf "(%s)" (join ")|(" $names))) }}
{{- end -}}
{{- end -}}
{{ include "divvy.config.rules" (list . .Values.metrics) }}
{{- end -}}

{{- define "divvy.config.metricsSteps" -}}
{{- if .Values.metrics.url }}
{{- with include "divvy.config.metricsRules" . }}
prometheus.relabel "all_metrics" {
	forward_to = [{{ include "divvy.config.afterMetricsRules" $ }}]
	{{- . }}
}
{{- end }}
{{- with (.Values.metrics.aggregation).rules }}

prometheus.aggregate "all_metrics" {
	forward_to = [{{ include "divvy.config.afterAggregation" $ }}]
	{{- include "divvy.config.body" (list (set (omit $.Values.metrics.aggregation "rules") "rule" .) "") }}
}
{{- end }}
{{- include "divvy.config.reduction" . }}
{{- end }}
{{- end -}}

{{/* divvy fleet volume --rules recognises its earlier rules by these labels and forms. */}}
{{- define "divvy.config.reduction" -}}
{{- with .Values.metrics.reduce }}
{{- $receivers := list }}
{{- range .aggregations }}
{{- $receivers = append $receivers (printf "prometheus.aggregate.reduce_%s.receiver" .interval) }}
{{- end }}
{{- $receivers = append $receivers (include "divvy.config.afterReduction" $) }}

prometheus.relabel "reduce" {
	forward_to = [{{ first $receivers }}]
	{{- with .drop }}
	{{- include "divvy.config.ruleBlock" (dict "action" "drop" "source_labels" (list "__name__") "regex" (join "|" .)) }}
	{{- end }}
	{{- range .rules }}
	{{- include "divvy.config.ruleBlock" . }}
	{{- end }}
}
{{- range $i, $aggregation := .aggregations }}

prometheus.aggregate "reduce_{{ .interval }}" {
	forward_to = [{{ index $receivers (add1 $i) }}]
	{{- include "divvy.config.body" (list (dict "interval" .interval "rule" .rules) "") }}
}
{{- end }}
{{- end }}
{{- end -}}

{{- define "divvy.config.logsSteps" -}}
{{- if .Values.logs.url }}
{{- with $stages := .Values.logs.stages }}
{{- /* A stage can take the label namespace from the line, so the tenant is set first. */}}
{{- if $.Values.logs.tenantLabel }}
{{- $stages = prepend $stages (dict "tenant" (dict "label" "namespace")) }}
{{- end }}
loki.process "all_logs" {
	forward_to = [{{ include "divvy.config.afterStages" $ }}]
{{ include "divvy.config.body" (list (dict "stages" $stages) "") }}
}
{{- end }}
{{- with include "divvy.config.rules" (list . .Values.logs) }}

loki.relabel "all_logs" {
	forward_to = [{{ include "divvy.config.afterLogsRules" $ }}]
	{{- . }}
}
{{- end }}
{{- end }}
{{- end -}}
