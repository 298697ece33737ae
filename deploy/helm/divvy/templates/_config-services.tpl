{{- define "divvy.config.annotatedServices" -}}
{{- if .Parts.annotatedServices }}
discovery.kubernetes "services" {
	role = "endpointslice"
	{{- with .Values.namespaces }}

	namespaces {
		names = {{ include "divvy.config.list" . }}
	}
	{{- end }}
	{{- with .Values.excludeNamespaces }}
	{{- $field := print "metadata.namespace!=" (join ",metadata.namespace!=" .) }}
	{{- range list "endpointslice" "service" "pod" }}

	selectors {
		role  = "{{ . }}"
		field = {{ quote $field }}
	}
	{{- end }}
	{{- end }}
}

discovery.relabel "annotated_services" {
	targets = discovery.kubernetes.services.targets

	rule {
		// An endpoint that is not a pod has no phase.
		source_labels = ["__meta_kubernetes_service_annotation_prometheus_io_scrape", "__meta_kubernetes_pod_phase"]
		regex         = "true;(Running)?"
		action        = "keep"
	}

	rule {
		source_labels = ["__meta_kubernetes_service_annotation_prometheus_io_scheme"]
		regex         = "(https?)"
		target_label  = "__scheme__"
	}

	rule {
		source_labels = ["__meta_kubernetes_service_annotation_prometheus_io_path"]
		regex         = "(.+)"
		target_label  = "__metrics_path__"
	}

	rule {
		source_labels = ["__meta_kubernetes_service_annotation_prometheus_io_port", "__meta_kubernetes_endpointslice_port"]
		regex         = ";?([0-9]+).*"
		target_label  = "__tmp_port"
	}

	rule {
		// Discovery also lists ports of the pod that the Service does not have.
		source_labels = ["__tmp_port"]
		regex         = ".+"
		action        = "keep"
	}

	rule {
		source_labels = ["__address__", "__tmp_port"]
		regex         = "(.+?)(?::[0-9]+)?;(.+)"
		target_label  = "__address__"
		replacement   = "$1:$2"
	}

	// A dual-stack Service lists each pod twice.
	{{ include "divvy.config.podAddress" "__tmp_port" }}
	{{- if .Parts.annotatedPods }}

	{{ include "divvy.config.dropAnnotatedPods" . }}
	{{- end }}
	{{- include "divvy.config.dropCovered" . }}
	{{- include "divvy.config.attachPodLabels" . }}
	{{- include "divvy.config.exporterJobs" . }}

	{{ include "divvy.config.podIdentity" . }}

	rule {
		source_labels = ["__meta_kubernetes_service_name"]
		target_label  = "service"
	}
}

prometheus.scrape "annotated_services" {
	targets      = discovery.relabel.annotated_services.output
	forward_to   = [{{ include "divvy.metricsReceiver" . }}]
	job_name     = {{ include "divvy.jobName" (list . "annotatedServices") }}
	honor_labels = true

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.dropAnnotatedPods" -}}
	// These rules drop an endpoint if the annotations of its pod name the same port and path.
	rule {
		source_labels = ["__meta_kubernetes_pod_annotation_prometheus_io_scrape", "__meta_kubernetes_pod_annotation_prometheus_io_port", "__meta_kubernetes_pod_container_port_number", "__meta_kubernetes_pod_annotation_prometheus_io_path"]
		regex         = "true;;?([0-9]+).*;(?:/metrics|(.*))"
		target_label  = "__tmp_pod_endpoint"
		replacement   = "$1;$2"
	}

	rule {
		source_labels = ["__tmp_port", "__metrics_path__"]
		regex         = "([0-9]+);(?:/metrics|(.*))"
		target_label  = "__tmp_endpoint"
		replacement   = "$1;$2"
	}

	rule {
		source_labels = ["__tmp_pod_endpoint"]
		target_label  = "__tmp_endpoint"
		action        = "dropequal"
	}
{{- end -}}
