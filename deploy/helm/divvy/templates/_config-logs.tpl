{{- define "divvy.config.logFiles" -}}
{{- if .Parts.logFiles }}
// The path is /var/log/pods/NAMESPACE_POD_UID/CONTAINER/RESTARTS.log.
loki.source.file "pods" {
	targets = [
		{{- range .Values.namespaces }}
		{__path__ = {{ printf "/var/log/pods/%s_*/*/*.log" . | quote }}},
		{{- else }}
		{__path__ = "/var/log/pods/*/*/*.log"},
		{{- end }}
	]
	forward_to = [loki.process.pods.receiver]

	file_match {
		enabled = true
	}
}

loki.process "pods" {
	forward_to = [loki.relabel.pods.receiver]

	stage.cri { }
}

loki.relabel "pods" {
	forward_to = [loki.write.default.receiver]
	{{- range $label, $value := dict "namespace" "$1" "pod" "$2" "container" "$3" "job" "$1/$3" "instance" "$1/$2:$3" }}

	rule {
		source_labels = ["filename"]
		regex         = "/var/log/pods/([^_/]+)_([^_/]+)_[^/]+/([^/]+)/[^/]+"
		target_label  = "{{ $label }}"
		replacement   = "{{ $value }}"
	}
	{{- end }}

	rule {
		regex  = "filename|stream"
		action = "labeldrop"
	}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.logAPI" -}}
{{- if .Parts.logAPI }}
discovery.relabel "pod_logs" {
	targets = discovery.kubernetes.pods.targets

	rule {
		source_labels = ["__meta_kubernetes_namespace"]
		target_label  = "namespace"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_name"]
		target_label  = "pod"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_container_name"]
		target_label  = "container"
	}

	rule {
		source_labels = ["__meta_kubernetes_namespace", "__meta_kubernetes_pod_container_name"]
		separator     = "/"
		target_label  = "job"
	}
}

loki.source.kubernetes "pods" {
	targets    = discovery.relabel.pod_logs.output
	forward_to = [loki.write.default.receiver]

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.events" -}}
{{- if .Parts.events }}
loki.source.kubernetes_events "all" {
	forward_to = [loki.write.default.receiver]
	job_name   = "kubernetes-events"
	{{- with .Values.namespaces }}
	namespaces = {{ include "divvy.config.list" . }}
	{{- end }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}
