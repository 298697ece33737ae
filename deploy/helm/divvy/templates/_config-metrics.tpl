{{/* The default timeout of 10 seconds must not exceed the interval. */}}
{{- define "divvy.config.scrapeTimeout" -}}
{{- $interval := .Values.metrics.scrapeInterval -}}
{{- regexMatch "^[1-9]s$" $interval | ternary $interval "10s" | quote -}}
{{- end -}}

{{- define "divvy.config.schedule" -}}
scrape_interval = {{ quote .Values.metrics.scrapeInterval }}
	scrape_timeout  = {{ include "divvy.config.scrapeTimeout" . }}
{{- end -}}

{{- define "divvy.config.kubelets" -}}
{{- if or .Parts.kubelet .Parts.cadvisor }}
discovery.kubernetes "nodes" {
	role = "node"
}

discovery.relabel "nodes" {
	targets = discovery.kubernetes.nodes.targets

	rule {
		source_labels = ["__meta_kubernetes_node_name"]
		target_label  = "node"
	}
}
{{- range $job := list "kubelet" "cadvisor" }}
{{- if get $.Parts $job }}

prometheus.scrape "{{ $job }}" {
	targets    = discovery.relabel.nodes.output
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]

	job_name          = "{{ $job }}"
	scheme            = "https"
	metrics_path      = "{{ eq $job "cadvisor" | ternary "/metrics/cadvisor" "/metrics" }}"
	honor_labels      = true
	bearer_token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"

	{{ include "divvy.config.schedule" $ }}

	tls_config {
		{{- if $.Values.metrics.kubelet.verifyCertificate }}
		ca_file = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
		{{- else }}
		// The certificates of kubelets are often self-signed.
		insecure_skip_verify = true
		{{- end }}
	}

	{{ include "divvy.config.clustering" $ }}
}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "divvy.config.apiServer" -}}
{{- if .Parts.apiServer }}
discovery.kubernetes "apiserver" {
	role = "endpointslice"

	namespaces {
		names = ["default"]
	}

	selectors {
		role  = "endpointslice"
		label = "kubernetes.io/service-name=kubernetes"
	}
}

prometheus.scrape "apiserver" {
	targets    = discovery.kubernetes.apiserver.targets
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]

	job_name          = "kube-apiserver"
	scheme            = "https"
	bearer_token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"

	{{ include "divvy.config.schedule" . }}

	tls_config {
		ca_file     = "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"
		server_name = "kubernetes.default.svc"
	}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.annotatedPods" -}}
{{- if .Parts.annotatedPods }}
discovery.relabel "annotated_pods" {
	targets = discovery.kubernetes.pods.targets

	rule {
		source_labels = ["__meta_kubernetes_pod_annotation_prometheus_io_scrape", "__meta_kubernetes_pod_phase"]
		regex         = "true;Running"
		action        = "keep"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_annotation_prometheus_io_scheme"]
		regex         = "(https?)"
		target_label  = "__scheme__"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_annotation_prometheus_io_path"]
		regex         = "(.+)"
		target_label  = "__metrics_path__"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_ip", "__meta_kubernetes_pod_annotation_prometheus_io_port"]
		regex         = "([0-9.]+);([0-9]+)"
		target_label  = "__address__"
		replacement   = "$1:$2"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_ip", "__meta_kubernetes_pod_annotation_prometheus_io_port"]
		regex         = "([0-9a-f]*:[0-9a-f:]+);([0-9]+)"
		target_label  = "__address__"
		replacement   = "[$1]:$2"
	}

	rule {
		source_labels = ["__meta_kubernetes_namespace"]
		target_label  = "namespace"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_name"]
		target_label  = "pod"
	}
}

prometheus.scrape "annotated_pods" {
	targets    = discovery.relabel.annotated_pods.output
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]
	job_name   = "kubernetes-pods"

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.monitors" -}}
{{- range $kind := .Parts.monitors }}

prometheus.operator.{{ $kind }} "all" {
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]
	{{- with $.Values.namespaces }}
	namespaces = {{ include "divvy.config.list" . }}
	{{- end }}
	{{- if eq $kind "servicemonitors" }}

	kubernetes_role = "endpointslice"
	{{- if $.Values.metrics.monitors.allowArbitraryFileAccess }}

	allow_arbitrary_file_access = true
	{{- end }}
	{{- end }}
	{{- if and (eq $kind "podmonitors") $.Parts.shareDiscovery }}

	share_discovery = true
	{{- end }}

	scrape {
		default_scrape_interval = {{ quote $.Values.metrics.scrapeInterval }}
		default_scrape_timeout  = {{ include "divvy.config.scrapeTimeout" $ }}
	}

	{{ include "divvy.config.clustering" $ }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.self" -}}
{{- if .Parts.self }}
prometheus.exporter.self "divvy" { }

discovery.relabel "divvy" {
	targets = prometheus.exporter.self.divvy.targets

	rule {
		target_label = "job"
		replacement  = {{ include "divvy.name" . | quote }}
	}

	rule {
		target_label = "namespace"
		replacement  = {{ quote .Release.Namespace }}
	}
	{{- if .Parts.daemonSet }}

	rule {
		target_label = "instance"
		replacement  = sys.env("K8S_NODE_NAME")
	}
	{{- end }}
}

prometheus.scrape "divvy" {
	targets    = discovery.relabel.divvy.output
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]

	{{ include "divvy.config.schedule" . }}
}
{{- end }}
{{- end -}}
