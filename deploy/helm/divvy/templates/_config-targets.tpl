{{/* Rules for targets that several parts share. */}}

{{/* Sets the address to the pod's primary one. Argument: the label that has the port. */}}
{{- define "divvy.config.podAddress" -}}
	rule {
		source_labels = ["__meta_kubernetes_pod_ip", "{{ . }}"]
		regex         = "([0-9.]+);([0-9]+)"
		target_label  = "__address__"
		replacement   = "$1:$2"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_ip", "{{ . }}"]
		regex         = "([0-9a-f]*:[0-9a-f:]+);([0-9]+)"
		target_label  = "__address__"
		replacement   = "[$1]:$2"
	}
{{- end -}}

{{- define "divvy.config.podIdentity" -}}
	rule {
		source_labels = ["__meta_kubernetes_namespace"]
		target_label  = "namespace"
	}

	rule {
		source_labels = ["__meta_kubernetes_pod_name"]
		target_label  = "pod"
	}
{{- end -}}

{{- define "divvy.config.attachPodLabels" -}}
{{- range .Values.metrics.attachPodLabels }}
{{- $name := regexReplaceAll "\\W" . "_" }}

	rule {
		source_labels = ["__meta_kubernetes_pod_label_{{ $name }}"]
		regex         = "(.+)"
		target_label  = "{{ $name }}"
	}
{{- end }}
{{- end -}}

{{/*
Drops the targets of annotations and monitors whose metrics another part collects. Only a preset
does so for the parts of version 0.4.0, because an upgrade would otherwise remove series.
*/}}
{{- define "divvy.config.dropCovered" -}}
{{- $namespace := "__meta_kubernetes_namespace" }}
{{- $pod := "__meta_kubernetes_pod_label_" }}
{{- $service := "__meta_kubernetes_service_label_" }}
{{- $names := list (print $pod "app_kubernetes_io_name") (print $service "app_kubernetes_io_name") }}
{{- $systemNames := concat $names (list (print $pod "component") (print $pod "k8s_app") (print $service "k8s_app") (print $service "jobLabel")) }}
{{- $ofHosts := .Parts.ofAgents | default .Parts }}

{{- /* An exporter that is no pod describes another machine or cluster. */}}
{{- $exporters := concat (list "__tmp_always" "__meta_kubernetes_pod_name") $names }}
{{- with .Values.metrics.alwaysScrape }}
{{- range $name := list "__meta_kubernetes_service_name" "__meta_kubernetes_pod_name" }}
{{- $regex := join "|" $.Values.metrics.alwaysScrape }}
{{- include "divvy.config.ruleBlock" (dict "source_labels" (list $namespace $name) "separator" "/" "regex" $regex "target_label" "__tmp_always" "replacement" "true") }}
{{- end }}
{{- end }}

{{- if .Parts.kubeState }}
{{- include "divvy.config.dropTargets" (list $exporters ";[^;]+;(.*;)?kube-state-metrics(;.*)?") }}
{{- end }}
{{- if .Parts.coreDNS }}
{{- include "divvy.config.dropTargets" (list (concat (list $namespace "__address__") $systemNames) "kube-system;.+:9153;(.*;)?kube-dns(;.*)?") }}
{{- end }}
{{- range .Parts.system }}
{{- $name := (get (include "divvy.systemPrograms" $ | fromYaml) .).name }}
{{- $regex := printf "kube-system;(/metrics)?;(.*;)?(kube-)?%s(;.*)?" $name }}
{{- include "divvy.config.dropTargets" (list (concat (list $namespace "__metrics_path__") $systemNames) $regex) }}
{{- end }}

{{- if .Values.preset }}
{{- if $ofHosts.hosts }}
{{- include "divvy.config.dropTargets" (list $exporters ";[^;]+;(.*;)?(prometheus-)?node-exporter(;.*)?") }}
{{- end }}
{{- if .Parts.apiServer }}
{{- include "divvy.config.dropTargets" (list (list $namespace "__meta_kubernetes_service_name" "__metrics_path__") "default;kubernetes;(/metrics)?") }}
{{- end }}

{{- /* The Prometheus Operator maintains a Service of the kubelets. */}}
{{- $kubelets := list (print $service "app_kubernetes_io_name") "__metrics_path__" }}
{{- if $ofHosts.kubelet }}
{{- include "divvy.config.dropTargets" (list $kubelets "kubelet;/metrics(/probes)?") }}
{{- end }}
{{- if $ofHosts.cadvisor }}
{{- include "divvy.config.dropTargets" (list $kubelets "kubelet;/metrics/cadvisor") }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Arguments: the source labels, and the regular expression. */}}
{{- define "divvy.config.dropTargets" }}

	rule {
		// Another component collects these metrics.
		source_labels = {{ include "divvy.config.list" (index . 0) }}
		regex         = {{ index . 1 | quote }}
		action        = "drop"
	}
{{- end -}}

{{/* Gives annotated exporters that replace a part its job name, which the standard queries need. */}}
{{- define "divvy.config.exporterJobs" -}}
{{- if .Values.preset }}
{{- range $part, $name := dict "kubeState" "kube-state-metrics" "hosts" "(prometheus-)?node-exporter" }}
{{- if not (or (get $.Parts $part) (dig "ofAgents" $part false $.Parts)) }}

	rule {
		source_labels = ["__meta_kubernetes_pod_label_app_kubernetes_io_name", "__meta_kubernetes_service_label_app_kubernetes_io_name"]
		regex         = "(.*;)?{{ $name }}(;.*)?"
		target_label  = "job"
		replacement   = {{ include "divvy.jobName" (list $ $part) }}
	}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Arguments: the label of a discovery.relabel, and the lists of targets that other parts scrape. */}}
{{- define "divvy.config.deduplicate" }}

discovery.deduplicate "{{ index . 0 }}" {
	targets = discovery.relabel.{{ index . 0 }}.output
	{{- with index . 1 }}
	exclude = array.concat({{ join ", " . }})
	{{- end }}
}
{{- end -}}

{{/* The API server has an index for this field, so the watch costs it nothing. */}}
{{- define "divvy.config.watchNoPods" -}}
	// No label of a pod is needed, so this selects none.
	selectors {
		role  = "pod"
		field = "spec.nodeName=none.invalid"
	}
{{- end -}}
