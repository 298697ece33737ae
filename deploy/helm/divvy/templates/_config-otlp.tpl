{{- define "divvy.config.otlp" -}}
{{- if .Parts.otlp }}
{{- $exporters := dict "metrics" "otelcol.exporter.prometheus.otlp" "logs" "otelcol.exporter.loki.otlp" "traces" "otelcol.exporter.otlphttp.default" }}
// A signal without an output is rejected.
otelcol.receiver.otlp "default" {
	grpc { }

	http { }

	output {
		{{- range .Parts.signals }}
		{{ printf "%-7s" . }} = [{{ ternary "otelcol.processor.k8sattributes.otlp" (get $exporters .) $.Parts.podMetadata }}.input]
		{{- end }}
	}
}
{{- if .Parts.podMetadata }}

otelcol.processor.k8sattributes "otlp" {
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
		{{ printf "%-7s" . }} = [{{ get $exporters . }}.input]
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
	forward_to = [loki.write.default.receiver]
}
{{- end }}
{{- end }}
{{- end -}}
