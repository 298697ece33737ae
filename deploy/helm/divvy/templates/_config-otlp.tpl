{{/*
The steps of OTLP. A step exists only if a value needs it:

  the receiver, k8sattributes, filter, transform (for metrics and traces), the exporters
*/}}
{{- define "divvy.config.otlp" -}}
{{- if .Parts.otlp }}
{{- $exporters := dict "metrics" "otelcol.exporter.prometheus.otlp.input" "logs" "otelcol.exporter.loki.otlp.input" "traces" (include "divvy.tracesInputs" .) }}
{{- if .Values.metrics.tenantLabel }}
{{- $_ := set $exporters "metrics" "otelcol.processor.transform.otlp_namespace.input" }}
{{- end }}
{{- $labelsSpans := and .Values.traces.url .Values.externalLabels }}
{{- if $labelsSpans }}
{{- $_ := set $exporters "traces" "otelcol.processor.transform.external_labels.input" }}
{{- end }}
{{- $filter := empty .Values.excludeNamespaces | ternary "" "otelcol.processor.filter.otlp_namespaces.input" }}
{{- $first := ternary "otelcol.processor.k8sattributes.otlp.input" $filter .Parts.podMetadata }}
// A signal without an output is rejected.
otelcol.receiver.otlp "default" {
	grpc { }

	http { }

	{{ include "divvy.config.otlpOutput" (list .Parts.signals $first $exporters) }}
}
{{- if .Parts.podMetadata }}

otelcol.processor.k8sattributes "otlp" {
	{{- if include "divvy.hasTenants" .Values }}
	{{ include "divvy.config.isolation" . }}
{{ end }}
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

	{{ include "divvy.config.otlpOutput" (list .Parts.signals $filter $exporters) }}
}
{{- end }}
{{- with .Values.excludeNamespaces }}
{{- $condition := printf `IsMatch(resource.attributes["k8s.namespace.name"], "^(%s)$")` (join "|" .) }}

otelcol.processor.filter "otlp_namespaces" {
	{{- range $.Parts.signals }}
	{{ trimSuffix "s" . }}_conditions {
		conditions = [{{ quote $condition }}]
	}
{{ end }}
	{{ include "divvy.config.otlpOutput" (list $.Parts.signals "" $exporters) }}
}
{{- end }}
{{- if .Values.metrics.url }}
{{- if .Values.metrics.tenantLabel }}
{{ include "divvy.config.otlpNamespace" . }}
{{- end }}

otelcol.exporter.prometheus "otlp" {
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]
}
{{- end }}
{{- if $labelsSpans }}
{{ include "divvy.config.spanLabels" . }}
{{- end }}
{{- if .Values.logs.url }}

otelcol.exporter.loki "otlp" {
	forward_to = [{{ include "divvy.logsReceiver" . }}]
	{{- if .Values.logs.tenantLabel }}

	namespace_label = true
	{{- end }}
}
{{- end }}
{{- end }}
{{- end -}}

{{/* Arguments: the signals, the next step or "", and the last step of each signal. */}}
{{- define "divvy.config.otlpOutput" -}}
output {
		{{- range $signal := index . 0 }}
		{{ printf "%-7s" $signal }} = [{{ index $ 1 | default (get (index $ 2) $signal) }}]
		{{- end }}
	}
{{- end -}}

{{/* Gives each series the label namespace. The resource's attributes become the labels of target_info. */}}
{{- define "divvy.config.otlpNamespace" }}
otelcol.processor.transform "otlp_namespace" {
	{{- range $context := list "resource" "datapoint" }}
	{{- $own := printf `%s.attributes["namespace"]` $context }}
	{{- $verified := `resource.attributes["k8s.namespace.name"]` }}
	metric_statements {
		context    = "{{ $context }}"
		statements = [
			`set({{ $context }}.attributes["exported_namespace"], {{ $own }}) where {{ $own }} != {{ $verified }}`,
			// A request can repeat a key, and set would leave the second one.
			`delete_matching_keys({{ $context }}.attributes, "^namespace$")`,
			`set({{ $own }}, {{ $verified }})`,
		]
	}
{{ end }}
	output {
		metrics = [otelcol.exporter.prometheus.otlp.input]
	}
}
{{- end -}}

{{/* Adds externalLabels to the resources of spans. As in series, the sender's value takes precedence. */}}
{{- define "divvy.config.spanLabels" }}
otelcol.processor.transform "external_labels" {
	trace_statements {
		context    = "resource"
		statements = [
			{{- range $name, $value := .Values.externalLabels }}
			{{ printf "set(resource.attributes[%q], %q) where resource.attributes[%[1]q] == nil" $name $value | quote }},
			{{- end }}
		]
	}

	output {
		traces = [{{ include "divvy.tracesInputs" . }}]
	}
}
{{- end -}}
