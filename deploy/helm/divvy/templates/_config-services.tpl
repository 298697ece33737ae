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
	{{- range list "endpointslice" "service" }}

	selectors {
		role  = "{{ . }}"
		field = {{ quote $field }}
	}
	{{- end }}
	{{- end }}
	{{- if not (or .Values.metrics.attachPodLabels .Values.metrics.tenantLabel) }}

	{{ include "divvy.config.watchNoPods" . }}
	{{- end }}
}

discovery.relabel "annotated_services" {
	targets = discovery.kubernetes.services.targets

	rule {
		source_labels = ["__meta_kubernetes_service_annotation_prometheus_io_scrape"]
		regex         = "true"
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

	rule {
		source_labels = ["__meta_kubernetes_endpointslice_address_target_kind", "__meta_kubernetes_endpointslice_address_target_name"]
		regex         = "Pod;(.+)"
		target_label  = "__meta_kubernetes_pod_name"
	}
	{{- include "divvy.config.dropCovered" . }}
	{{- include "divvy.config.attachPodLabels" . }}
	{{- include "divvy.config.exporterJobs" . }}

	{{ include "divvy.config.podIdentity" . }}

	rule {
		source_labels = ["__meta_kubernetes_service_name"]
		target_label  = "service"
	}
	{{- include "divvy.config.enforceNamespace" . }}
	{{- if .Values.metrics.tenantLabel }}
	{{- include "divvy.config.keepOwnPods" . }}
	{{- end }}
}

{{- $others := list }}
{{- if has "servicemonitors" .Parts.monitors }}
{{- $others = append $others "prometheus.operator.servicemonitors.all.targets" }}
{{- end }}
{{- /* With shared discovery, a divvy pod knows only some targets of PodMonitors. */}}
{{- if and (has "podmonitors" .Parts.monitors) (not .Parts.shareDiscovery) }}
{{- $others = append $others "prometheus.operator.podmonitors.all.targets" }}
{{- end }}
{{- include "divvy.config.deduplicate" (list "annotated_services" $others) }}

prometheus.scrape "annotated_services" {
	targets      = discovery.deduplicate.annotated_services.output
	forward_to   = [{{ include "divvy.metricsReceiver" . }}]
	job_name     = {{ include "divvy.jobName" (list . "annotatedServices") }}
	honor_labels = true

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}
