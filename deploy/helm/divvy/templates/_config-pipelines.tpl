{{/* The receiver to which every source of metrics forwards. */}}
{{- define "divvy.metricsReceiver" -}}
prometheus.remote_write.default.receiver
{{- end -}}
