{{/*
The tenant is the label namespace, so no source may choose that label. Kubernetes' own programs and the
trusted namespaces are exempt, because they describe other namespaces.
*/}}

{{/* "true" if any signal has tenants. Argument: the values. */}}
{{- define "divvy.hasTenants" -}}
{{- if or .metrics.tenantLabel .logs.tenantLabel }}true{{ end -}}
{{- end -}}

{{/* As a list in JSON. Those who run pods in the first two control divvy anyway. */}}
{{- define "divvy.trustedNamespaces" -}}
{{- concat (list "kube-system" .Release.Namespace) (.Values.trustedNamespaces | default list) | uniq | toJson -}}
{{- end -}}

{{/* The arguments for monitors and OTLP. */}}
{{- define "divvy.config.isolation" -}}
enforce_namespace  = true
	trusted_namespaces = {{ include "divvy.config.list" (include "divvy.trustedNamespaces" . | fromJsonArray) }}
{{- end -}}

{{/* Rules that keep the pages of annotated pods and Services from changing their namespace. */}}
{{- define "divvy.config.enforceNamespace" -}}
{{- $exemptions := dict "__meta_kubernetes_namespace" (include "divvy.trustedNamespaces" . | fromJsonArray | join "|") -}}

{{- /* Any pod can take these names, so they count only without tenants. */ -}}
{{- if not .Values.metrics.tenantLabel -}}
{{- if .Values.metrics.alwaysScrape -}}
{{- $_ := set $exemptions "__tmp_always" "true" -}}
{{- end -}}
{{- $needsOwnState := and .Values.preset (not .Parts.kubeState) -}}
{{- if and $needsOwnState (not .Values.trustedNamespaces) -}}
{{- $_ := set $exemptions "job" (include "divvy.jobName" (list . "kubeState") | trimAll `"` | regexQuoteMeta) -}}
{{- end -}}
{{- end -}}

{{- include "divvy.config.ruleBlock" (dict "target_label" "__meta_enforce_namespace" "replacement" "true") -}}
{{- range $label, $regex := $exemptions -}}
{{- include "divvy.config.ruleBlock" (dict "source_labels" (list $label) "regex" $regex "target_label" "__meta_enforce_namespace" "replacement" "") -}}
{{- end -}}
{{- end -}}

{{/* Rules for endpoints, after those above. An EndpointSlice can list any address. Meta labels change no key. */}}
{{- define "divvy.config.keepOwnPods" }}

	rule {
		source_labels = ["__meta_kubernetes_pod_ip"]
		target_label  = "__meta_address_ip"
	}

	rule {
		source_labels = ["__meta_enforce_namespace", "__address__"]
		regex         = "true;\\[?(.+?)\\]?:[0-9]+"
		target_label  = "__meta_address_ip"
	}

	rule {
		// The address must be that of a pod in the Service's namespace.
		source_labels = ["__meta_kubernetes_pod_ip"]
		target_label  = "__meta_address_ip"
		action        = "keepequal"
	}

	rule {
		// Another pod may have that address by now.
		source_labels = ["__meta_enforce_namespace", "__meta_kubernetes_pod_phase"]
		regex         = "true;(Succeeded|Failed)"
		action        = "drop"
	}
{{- end -}}

{{/* The first rule of a signal with tenants. Rules may copy anything into namespace, so it precedes them. */}}
{{- define "divvy.config.setTenant" -}}
{{ include "divvy.config.ruleBlock" (dict "source_labels" (list "namespace") "regex" "(.+)" "target_label" "__tenant_id__") }}
{{- end -}}

{{/* The last rule, if one of the others may remove the tenant. Argument: those rules. */}}
{{- define "divvy.config.restoreTenant" -}}
{{- if regexMatch `"action":"(?i:labelkeep|labeldrop)"` (toJson .) -}}
{{ include "divvy.config.ruleBlock" (dict "source_labels" (list "__tenant_id__" "namespace") "regex" ";(.+)" "target_label" "__tenant_id__") }}
{{- end -}}
{{- end -}}

{{/* Arguments: the name of a signal, and its values. */}}
{{- define "divvy.checkTenantLabel" -}}
{{- $label := (index . 1).tenantLabel | default "namespace" -}}
{{- if ne $label "namespace" -}}
{{- fail (printf "%s.tenantLabel must be namespace, because a pod could choose any other label: to trust that label, remove the value and add {source_labels: [%s], target_label: __tenant_id__} to %[1]s.rules" (index . 0) $label) -}}
{{- end -}}
{{- end -}}
