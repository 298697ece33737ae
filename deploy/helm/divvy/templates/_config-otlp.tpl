{{- define "divvy.config.otlp" -}}
{{- if .Parts.otlp }}
{{- $exporters := dict "metrics" "otelcol.exporter.prometheus.otlp.input" "logs" "otelcol.exporter.loki.otlp.input" "traces" (include "divvy.tracesInputs" .) }}
// A signal without an output is rejected.
otelcol.receiver.otlp "default" {
	grpc { }

	http { }

	output {
		{{- range .Parts.signals }}
		{{ printf "%-7s" . }} = [{{ ternary "otelcol.processor.k8sattributes.otlp.input" (get $exporters .) $.Parts.podMetadata }}]
		{{- end }}
	}
}
{{- if .Parts.podMetadata }}

otelcol.processor.k8sattributes "otlp" {
	{{- if .Values.otlp.hostOnly }}
	filter {
		node = sys.env("K8S_NODE_NAME")
	}
{{ end }}
	{{- range list "k8s.pod.uid" "k8s.pod.ip" }}
	pod_association {
		source {
			from = "resource_attribute"
			name = "{{ . }}"
		}
	}
{{ end }}
	pod_association {
		source {
			from = "connection"
		}
	}

	output {
		{{- range .Parts.signals }}
		{{ printf "%-7s" . }} = [{{ get $exporters . }}]
		{{- end }}
	}
}
{{- end }}
{{- if .Values.metrics.url }}

otelcol.exporter.prometheus "otlp" {
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]
}
{{- end }}
{{- if .Values.logs.url }}

otelcol.exporter.loki "otlp" {
	forward_to = [{{ include "divvy.logsReceiver" . }}]
}
{{- end }}
{{- end }}
{{- end -}}
