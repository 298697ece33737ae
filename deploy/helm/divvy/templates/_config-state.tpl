{{/* The resources whose state can be collected, by scope and API group, as YAML. */}}
{{- define "divvy.stateGroups" -}}
namespaced:
  "": [configmaps, endpoints, limitranges, persistentvolumeclaims, pods, replicationcontrollers, resourcequotas, secrets, services]
  apps: [daemonsets, deployments, replicasets, statefulsets]
  autoscaling: [horizontalpodautoscalers]
  batch: [cronjobs, jobs]
  coordination.k8s.io: [leases]
  discovery.k8s.io: [endpointslices]
  networking.k8s.io: [ingresses, networkpolicies]
  policy: [poddisruptionbudgets]
cluster:
  "": [namespaces, nodes, persistentvolumes]
  admissionregistration.k8s.io: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  certificates.k8s.io: [certificatesigningrequests]
  storage.k8s.io: [storageclasses, volumeattachments]
{{- end -}}

{{/* The resources whose state is collected, as a list in JSON. */}}
{{- define "divvy.stateResources" -}}
{{- $resources := list -}}
{{- range include "divvy.stateGroups" . | fromYaml -}}
{{- range . -}}
{{- $resources = concat $resources . -}}
{{- end -}}
{{- end -}}

{{- /* Listing Secrets and ConfigMaps reveals their contents. Endpoints are deprecated. */ -}}
{{- $resources = without $resources "secrets" "configmaps" "endpoints" -}}
{{- concat $resources (dig "kubeState" "extraResources" list .Values.metrics) | sortAlpha | toJson -}}
{{- end -}}

{{/* Rules of a role. Arguments: the parts, and a scope of divvy.stateGroups. */}}
{{- define "divvy.stateRules" -}}
{{- $parts := index . 0 -}}
{{- if $parts.kubeState }}
# The state of objects.
{{- range $group, $resources := get (include "divvy.stateGroups" . | fromYaml) (index . 1) }}
- apiGroups: [{{ quote $group }}]
  resources:
    {{- range $resources }}
    {{- if has . $parts.stateResources }}
    - {{ . }}
    {{- end }}
    {{- end }}
  verbs: [list, watch]
{{- end }}
{{- end }}
{{- end -}}

{{- define "divvy.config.kubeState" -}}
{{- if .Parts.kubeState }}
prometheus.exporter.kube_state "objects" {
	resources = {{ include "divvy.config.list" .Parts.stateResources }}
	{{- with .Values.namespaces }}

	namespaces = {{ include "divvy.config.list" . }}
	{{- end }}
	{{- if .Parts.minimal }}
	{{- $names := regexFindAll "(?m)^kube_\\w+" (.Files.Get "minimal-metrics.txt") -1 }}

	metric_allowlist = {{ include "divvy.config.list" (concat $names (.Values.metrics.addToMinimal | default list)) }}
	{{- end }}
	{{- with .Values.metrics.attachPodLabels }}

	labels_allowlist = {pods = {{ include "divvy.config.list" . }}}
	{{- end }}
}

prometheus.scrape "kube_state" {
	targets      = prometheus.exporter.kube_state.objects.targets
	forward_to   = [prometheus.relabel.kube_state.receiver]
	honor_labels = true

	{{ include "divvy.config.schedule" . }}

	{{ include "divvy.config.clustering" . }}
}

prometheus.relabel "kube_state" {
	forward_to = [{{ include "divvy.systemReceiver" . }}]

	rule {
		target_label = "job"
		replacement  = {{ include "divvy.jobName" (list . "kubeState") }}
	}
}
{{- end }}
{{- end -}}
