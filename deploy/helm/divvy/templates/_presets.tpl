{{/*
helm upgrade --reuse-values does not add the defaults of a newer chart, so these templates
allow for missing values.
*/}}

{{/* The label job of a part, in quotes. Arguments: the context, and the part. */}}
{{- define "divvy.jobName" -}}
{{- $ := index . 0 -}}
{{- $part := index . 1 -}}
{{- $hasPreset := not (empty $.Values.preset) -}}

{{- $defaults := dict
  "kubelet" "kubelet"
  "cadvisor" (ternary "kubelet" "cadvisor" $hasPreset)
  "apiServer" (ternary "apiserver" "kube-apiserver" $hasPreset)
  "hosts" "node-exporter"
  "kubeState" "kube-state-metrics"
  "coreDNS" "coredns"
  "scheduler" "kube-scheduler"
  "controllerManager" "kube-controller-manager"
  "etcd" "kube-etcd"
  "kubeProxy" "kube-proxy"
  "annotatedPods" "kubernetes-pods"
  "annotatedServices" "kubernetes-service-endpoints"
-}}
{{- or (get $.Values.metrics $part | default dict).jobName (get $defaults $part) (include "divvy.name" $) | quote -}}
{{- end -}}

{{/* The receiver for the metrics of Kubernetes, hosts and divvy. Those of applications bypass it. */}}
{{- define "divvy.systemReceiver" -}}
{{- if .Parts.minimal -}}
prometheus.relabel.minimal.receiver
{{- else -}}
{{ include "divvy.metricsReceiver" . }}
{{- end -}}
{{- end -}}

{{- define "divvy.config.minimal" -}}
{{- if .Parts.minimal }}
{{- $names := regexFindAll "(?m)^\\w+" (.Files.Get "minimal-metrics.txt") -1 }}

{{- /* The metrics of divvy itself are those that its alerts and dashboards name. */}}
{{- range $path, $_ := .Files.Glob "mixin/**" }}
{{- $found := regexFindAll "\\b(cluster|divvy|go|loki|otelcol|process|prometheus|pyroscope)_\\w+" ($.Files.Get $path) -1 }}
{{- $names = concat $names $found }}
{{- end }}
prometheus.relabel "minimal" {
	forward_to = [{{ include "divvy.metricsReceiver" . }}]

	rule {
		source_labels = ["__name__"]
		action        = "keep"

		regex = string.join([
			{{- range concat $names (.Values.metrics.addToMinimal | default list) | uniq | sortAlpha }}
			{{ quote . }},
			{{- end }}
		], "|")
	}
}
{{- end }}
{{- end -}}
