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
{{- $parts := empty .Parts.watchesAgents | ternary .Parts .Parts.ofAgents }}
{{- if or $parts.kubelet $parts.cadvisor }}
{{- if .Parts.watchesAgents }}
{{- include "divvy.config.kubeletsOfMembers" . }}
{{- else }}
discovery.kubernetes "nodes" {
	role = "node"
	{{- if .Parts.agent }}

	selectors {
		role  = "node"
		field = "metadata.name=" + sys.env("K8S_NODE_NAME")
	}
	{{- end }}
}

discovery.relabel "nodes" {
	targets = discovery.kubernetes.nodes.targets

	rule {
		source_labels = ["__meta_kubernetes_node_name"]
		target_label  = "node"
	}
}
{{- end }}
{{- range $label := list "kubelet" "cadvisor" "probes" }}
{{- if get $parts $label }}
{{- $part := eq $label "cadvisor" | ternary "cadvisor" "kubelet" }}
{{- $path := eq $label "kubelet" | ternary "/metrics" (print "/metrics/" $label) }}
{{- $targets := "nodes" }}
{{- $sameJob := eq (include "divvy.jobName" (list $ "kubelet")) (include "divvy.jobName" (list $ "cadvisor")) }}
{{- if or $.Values.preset $sameJob }}
{{- $targets = $label }}

discovery.relabel "{{ $label }}" {
	targets = discovery.relabel.nodes.output

	rule {
		target_label = "metrics_path"
		replacement  = "{{ $path }}"
	}
}
{{- end }}

prometheus.scrape "{{ $label }}" {
	targets    = discovery.relabel.{{ $targets }}.output
	forward_to = [{{ include "divvy.systemReceiver" $ }}]
	{{- /* Pods of 0.4.0 get this file during an upgrade, and would mark a repeated sample stale. */}}
	{{- $repeatsSamples := regexMatch "^1?[0-9]s$" $.Values.metrics.scrapeInterval }}
	{{- if and (eq $label "cadvisor") (or $.Values.preset (not $repeatsSamples)) }}

	// The samples have timestamps, so an ended container would otherwise count for five more minutes.
	track_timestamps_staleness = true
	{{- end }}

	job_name          = {{ include "divvy.jobName" (list $ $part) }}
	scheme            = "https"
	metrics_path      = "{{ $path }}"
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
	{{- if not $.Parts.agent }}

	{{ include "divvy.config.clustering" $ }}
	{{- end }}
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

	{{ include "divvy.config.watchNoPods" . }}
}
{{- if .Values.preset }}

discovery.relabel "apiserver" {
	targets = discovery.kubernetes.apiserver.targets
	{{- /* Excluding the namespace must not drop the metrics of the API servers. */}}
	{{- if not (has "default" .Values.excludeNamespaces) }}

	rule {
		target_label = "namespace"
		replacement  = "default"
	}
	{{- end }}

	rule {
		target_label = "service"
		replacement  = "kubernetes"
	}
}
{{- end }}

prometheus.scrape "apiserver" {
	targets    = {{ empty .Values.preset | ternary "discovery.kubernetes.apiserver.targets" "discovery.relabel.apiserver.output" }}
	forward_to = [{{ include "divvy.systemReceiver" $ }}]

	job_name          = {{ include "divvy.jobName" (list $ "apiServer") }}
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

	{{ include "divvy.config.podAddress" "__meta_kubernetes_pod_annotation_prometheus_io_port" }}
	{{- include "divvy.config.dropCovered" . }}
	{{- include "divvy.config.attachPodLabels" . }}
	{{- include "divvy.config.exporterJobs" . }}

	{{ include "divvy.config.podIdentity" . }}
	{{- if or .Values.preset .Values.metrics.tenantLabel }}
	{{- include "divvy.config.enforceNamespace" . }}
	{{- end }}
}

{{- /* An upgrade from version 0.4.0 with its values must not remove series. */}}
{{- $source := "discovery.relabel" }}
{{- if or .Values.preset .Parts.annotatedServices }}
{{- $source = "discovery.deduplicate" }}
{{- $others := list }}
{{- range without .Parts.monitors "probes" }}
{{- $others = append $others (printf "prometheus.operator.%s.all.targets" .) }}
{{- end }}
{{- if .Parts.annotatedServices }}
{{- $others = append $others "discovery.deduplicate.annotated_services.output" }}
{{- end }}
{{- include "divvy.config.deduplicate" (list "annotated_pods" $others) }}
{{- end }}

prometheus.scrape "annotated_pods" {
	targets    = {{ $source }}.annotated_pods.output
	forward_to = [{{ include "divvy.metricsReceiver" $ }}]
	job_name   = {{ include "divvy.jobName" (list $ "annotatedPods") }}
	{{- if .Values.preset }}

	honor_labels = true
	{{- end }}

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}

{{/* The block for a scrape class of the Prometheus Operator, which is the argument. Only the names differ. */}}
{{- define "divvy.config.scrapeClass" -}}
{{- $blocks := dict "relabelings" "relabel_rule" "metricRelabelings" "metric_relabel_rule" -}}
{{- /* An exported Prometheus resource often has an empty ca and cert. */ -}}
{{- $class := deepCopy . -}}
{{- range $name, $value := $class.tlsConfig -}}
{{- if not $value -}}
{{- $_ := unset $class.tlsConfig $name -}}
{{- end -}}
{{- end -}}

{{- $json := toJson $class -}}
{{- range $key := regexFindAll `"\w+":` $json -1 -}}
{{- $name := trimAll `":` $key -}}
{{- $json = replace $key (get $blocks $name | default (snakecase $name) | printf "%q:") $json -}}
{{- end -}}

{{- $settings := dict -}}
{{- range $name, $value := fromJson $json -}}
{{- if $value -}}{{- /* an empty list would become an argument */ -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- end -}}
{{ include "divvy.config.block" (list "scrape_class" $settings "") | include "divvy.config.indent" }}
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
	{{- if $.Values.metrics.tenantLabel }}

	{{ include "divvy.config.isolation" $ }}
	{{- end }}
	{{- if ne $kind "probes" }}
	{{- include "divvy.config.dropCovered" $ }}
	{{- include "divvy.config.attachPodLabels" $ }}
	{{- end }}
	{{- range $.Values.metrics.monitors.scrapeClasses }}
	{{- include "divvy.config.scrapeClass" . }}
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
		replacement  = {{ include "divvy.jobName" (list $ "self") }}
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
	forward_to = [{{ include "divvy.systemReceiver" $ }}]

	{{ include "divvy.config.schedule" . }}
}
{{- end }}
{{- end -}}
