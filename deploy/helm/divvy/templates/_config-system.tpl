{{/* The scheduler, the controller manager, etcd and kube-proxy. */}}
{{- define "divvy.config.system" -}}
{{- range $part := .Parts.system }}
{{- $program := get (include "divvy.systemPrograms" $ | fromYaml) $part }}
{{- $label := snakecase $part }}
{{- $addresses := dig $part "addresses" list $.Values.metrics }}
{{- if not $addresses }}

discovery.kubernetes "{{ $label }}" {
	role = "pod"

	namespaces {
		names = ["kube-system"]
	}

	selectors {
		role  = "pod"
		label = "{{ $program.label }}={{ $program.name }}"
		field = "status.phase=Running"
	}
	{{- if and (eq $part "kubeProxy") $.Parts.shareDiscovery }}

	{{ include "divvy.config.clustering" $ }}
	{{- end }}
}

discovery.relabel "{{ $label }}" {
	targets = discovery.kubernetes.{{ $label }}.targets

	rule {
		target_label = "__tmp_port"
		replacement  = "{{ $program.port }}"
	}

	{{ include "divvy.config.podAddress" "__tmp_port" }}

	{{ include "divvy.config.podIdentity" $ }}
}
{{- end }}

prometheus.scrape "{{ $label }}" {
	{{- with $addresses }}
	targets = [
		{{- range . }}
		{__address__ = {{ quote . }}},
		{{- end }}
	]
	{{- else }}
	targets    = discovery.relabel.{{ $label }}.output
	{{- end }}
	forward_to = [{{ include "divvy.systemReceiver" $ }}]
	job_name   = {{ include "divvy.jobName" (list $ $part) }}

	{{ include "divvy.config.schedule" $ }}
	{{- if eq $program.scheme "https" }}

	scheme            = "https"
	bearer_token_file = "/var/run/secrets/kubernetes.io/serviceaccount/token"

	tls_config {
		// By default, the program signs its own certificate, for localhost.
		insecure_skip_verify = true
	}
	{{- end }}

	{{ include "divvy.config.clustering" $ }}
}
{{- end }}
{{- end -}}

{{- define "divvy.config.coreDNS" -}}
{{- if .Parts.coreDNS }}
discovery.kubernetes "coredns" {
	role = "endpointslice"

	namespaces {
		names = ["kube-system"]
	}
	{{- range list "endpointslice" "service" "pod" }}

	selectors {
		role  = "{{ . }}"
		label = "k8s-app=kube-dns"
	}
	{{- end }}
}

discovery.relabel "coredns" {
	targets = discovery.kubernetes.coredns.targets

	rule {
		// Other DNS servers have the same label, but not this port.
		source_labels = ["__address__"]
		regex         = ".+:9153"
		action        = "keep"
	}

	{{ include "divvy.config.podAddress" "__meta_kubernetes_endpointslice_port" }}

	{{ include "divvy.config.podIdentity" . }}
}

prometheus.scrape "coredns" {
	targets    = discovery.relabel.coredns.output
	forward_to = [{{ include "divvy.systemReceiver" . }}]
	job_name   = {{ include "divvy.jobName" (list . "coreDNS") }}

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}
