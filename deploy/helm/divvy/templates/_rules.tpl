{{/* Rules for the objects that the value namespaces limits. Argument: the parts. */}}
{{- define "divvy.namespacedRules" -}}
{{- if or .annotatedPods .logAPI .logPodLabels }}
# Annotated pods, and pods whose logs are read through the API or get their labels.
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
{{- end }}
{{- if .logAPI }}
- apiGroups: [""]
  resources: [pods, pods/log]
  verbs: [get]
{{- end }}
{{- if .events }}
- apiGroups: [""]
  resources: [events]
  verbs: [list, watch]
{{- end }}
{{- if .annotatedServices }}
{{ include "divvy.endpointRules" . }}
{{- end }}
{{- include "divvy.stateRules" (list . "namespaced") }}
{{- with .monitors }}
- apiGroups: [monitoring.coreos.com]
  resources: [{{ join ", " . }}]
  verbs: [list, watch]
{{- end }}
{{- end -}}

{{/* Rules that always apply to the whole cluster. Argument: the parts. */}}
{{- define "divvy.clusterRules" -}}
{{- $kubelets := or .kubelet .cadvisor }}
{{- $podMonitors := has "podmonitors" .monitors }}
{{- $serviceMonitors := has "servicemonitors" .monitors }}
{{- $sharesPods := and .shareDiscovery (or .annotatedPods .logAPI $podMonitors (has "kubeProxy" .system)) }}
{{- if or $kubelets $sharesPods $podMonitors $serviceMonitors (ne .locality "off") .daemonSet }}
# Kubelets, zones, shared discovery, and attachMetadata of monitors.
- apiGroups: [""]
  resources: [nodes]
  verbs: [list, watch]
{{- end }}
{{- if or $kubelets .monitorsUseToken }}
- apiGroups: [""]
  resources: [nodes/metrics]
  verbs: [get]
{{- end }}
{{- if .monitorsUseToken }}
# The ServiceMonitors of kube-prometheus scrape these paths with divvy's token.
- nonResourceURLs: [/metrics, /metrics/slis]
  verbs: [get]
{{- else if or .apiServer (has "scheduler" .system) (has "controllerManager" .system) }}
- nonResourceURLs: [/metrics]
  verbs: [get]
{{- end }}
{{- include "divvy.stateRules" (list . "cluster") }}
{{- if or $podMonitors $serviceMonitors .podMetadata }}
# Monitors can select targets in any namespace, and any pod can send OTLP.
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
{{- end }}
{{- if $serviceMonitors }}
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
{{- end }}
{{- if has "probes" .monitors }}
- apiGroups: [networking.k8s.io]
  resources: [ingresses]
  verbs: [list, watch]
{{- end }}
{{- end -}}

{{- define "divvy.peerRules" -}}
# The addresses of peers, which DNS can report late.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list]
{{- end -}}

{{/* Rules for the namespace kube-system. Argument: the parts. */}}
{{- define "divvy.systemRules" -}}
{{- if .coreDNS }}
{{ include "divvy.endpointRules" . }}
{{- else if .system }}
{{ include "divvy.podRules" . }}
{{- end }}
{{- end -}}

{{/* Empty if the second rules can watch all resources of the first. Arguments: both, as text. */}}
{{- define "divvy.exceedsRules" -}}
{{- $watched := list -}}
{{- range last . | fromYamlArray -}}
{{- if has "watch" .verbs -}}
{{- $watched = concat $watched .resources -}}
{{- end -}}
{{- end -}}

{{- range first . | fromYamlArray -}}
{{- range .resources -}}
{{- if not (has . $watched) }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "divvy.podRules" -}}
- apiGroups: [""]
  resources: [pods]
  verbs: [list, watch]
{{- end -}}

{{- define "divvy.endpointRules" -}}
# Discovery of endpoints, which also reads the objects behind them.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [pods, services]
  verbs: [list, watch]
{{- end -}}

{{- define "divvy.referenceRules" -}}
# Credentials and certificates are read by name, and never listed.
- apiGroups: [""]
  resources: [secrets, configmaps]
  verbs: [get]
{{- end -}}

{{/*
A role and its binding, or nothing if there are no rules. Arguments: the context, the name, the
namespace (empty: the whole cluster), and the rules as text.
*/}}
{{- define "divvy.role" -}}
{{- $ := index . 0 -}}
{{- $name := index . 1 -}}
{{- $namespace := index . 2 -}}
{{- $rules := index . 3 | trim -}}
{{- $role := empty $namespace | ternary "ClusterRole" "Role" -}}

{{- if and $rules (include "divvy.isOnByDefault" $.Values.rbac.create) }}
{{- range $kind := list $role (print $role "Binding") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ quote $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "divvy.labels" $ | nindent 4 }}
{{- if eq $kind $role }}
rules:
  {{- $rules | nindent 2 }}
{{- else }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $role }}
  name: {{ quote $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "divvy.serviceAccount" $ }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
