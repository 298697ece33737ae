{{/* Rules that copy the labels of pods to their targets. */}}
{{- define "divvy.config.logPodLabels" -}}
{{- range .Values.logs.attachPodLabels }}
{{- $name := regexReplaceAll "\\W" . "_" }}

	rule {
		source_labels = ["__meta_kubernetes_pod_label_{{ $name }}"]
		target_label  = "{{ $name }}"
	}
{{- end }}
{{- end -}}

{{/* The files of the pods of this host, with their labels. */}}
{{- define "divvy.config.hostPods" }}
discovery.kubernetes "host_pods" {
	role = "pod"
	{{- with .Values.namespaces }}

	namespaces {
		names = {{ include "divvy.config.list" . }}
	}
	{{- end }}

	selectors {
		role  = "pod"
		field = "{{ range .Values.excludeNamespaces }}metadata.namespace!={{ . }},{{ end }}spec.nodeName=" + sys.env("K8S_NODE_NAME")
	}
}

discovery.relabel "host_pods" {
	targets = discovery.kubernetes.host_pods.targets
	{{- include "divvy.config.logPodLabels" . }}

	rule {
		// The directory of a static pod does not have its UID.
		source_labels = ["__meta_kubernetes_namespace", "__meta_kubernetes_pod_name"]
		separator     = "_"
		target_label  = "__path__"
		replacement   = "/var/log/pods/${1}_*/*/*.log"
	}

	rule {
		// The containers and ports of a pod become one target.
		regex  = "__meta_.+|__address__"
		action = "labeldrop"
	}
}
{{ end -}}

{{- define "divvy.config.logFiles" -}}
{{- if .Parts.logFiles }}
{{- if .Values.logs.attachPodLabels }}
{{- include "divvy.config.hostPods" . }}
{{- end }}
// The path is /var/log/pods/NAMESPACE_POD_UID/CONTAINER/RESTARTS.log.
loki.source.file "pods" {
	{{- if .Values.logs.attachPodLabels }}
	targets    = discovery.relabel.host_pods.output
	{{- else }}
	targets = [
		{{- range .Values.namespaces }}
		{__path__ = {{ printf "/var/log/pods/%s_*/*/*.log" . | quote }}},
		{{- else }}
		{__path__ = "/var/log/pods/*/*/*.log"{{ with .Values.excludeNamespaces }}, __path_exclude__ = {{ printf "/var/log/pods/{%s}_*/**" (join "," .) | quote }}{{ end }}},
		{{- end }}
	]
	{{- end }}
	forward_to = [loki.process.pods.receiver]

	file_match {
		enabled = true
	}
}

loki.process "pods" {
	forward_to = [loki.relabel.pods.receiver]

	// Docker's lines are converted to the format of other runtimes, so that long ones are joined too.
	stage.match {
		selector = `{filename!=""} |~ "^[{]"`

		stage.docker { }

		stage.template {
			source   = "cri"
			template = `{{ `{{ with .output }}{{ $.timestamp }} {{ $.stream }} {{ if hasSuffix "\n" . }}F{{ else }}P{{ end }} {{ trimSuffix "\n" . }}{{ end }}` }}`
		}

		stage.output {
			source = "cri"
		}
	}

	stage.cri { }
}

loki.relabel "pods" {
	forward_to = [{{ include "divvy.logsReceiver" . }}]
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
	{{- include "divvy.config.logPodLabels" . }}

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
	forward_to = [{{ include "divvy.logsReceiver" . }}]

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.events" -}}
{{- if .Parts.events }}
loki.source.kubernetes_events "all" {
	forward_to = [{{ include "divvy.logsReceiver" . }}]
	job_name   = "kubernetes-events"
	{{- with .Values.namespaces }}
	namespaces = {{ include "divvy.config.list" . }}
	{{- end }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}
