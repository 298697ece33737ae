{{- $parts := include "divvy.parts" . | fromYaml -}}
{{- $name := include "divvy.globalName" . -}}
{{- if include "divvy.isOnByDefault" .Values.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "divvy.serviceAccount" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "divvy.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- $clusterRules := include "divvy.clusterRules" $parts }}
{{- $namespacedRules := include "divvy.namespacedRules" $parts }}
{{- range .Values.namespaces }}
{{- include "divvy.role" (list $ $name . $namespacedRules) }}
{{- else }}
{{- $clusterRules = print $clusterRules $namespacedRules }}
{{- end }}
{{- $systemRules := include "divvy.systemRules" $parts }}
{{- $needsSystemRole := include "divvy.exceedsRules" (list $systemRules $clusterRules) }}
{{- with .Values.rbac.extraRules }}
{{- $clusterRules = print $clusterRules "\n# For further components.\n" (toYaml .) }}
{{- end }}
{{- include "divvy.role" (list . $name "" $clusterRules) }}

{{- include "divvy.role" (list . (print $name ":peers") .Release.Namespace (include "divvy.peerRules" .)) }}

{{- /* The pods of the DaemonSet. */}}
{{- if $parts.daemonSet }}
{{- include "divvy.role" (list . (print $name ":agents") .Release.Namespace (include "divvy.podRules" .)) }}
{{- end }}

{{- if $parts.apiServer }}
{{- include "divvy.role" (list . (print $name ":apiserver") "default" (include "divvy.endpointRules" .)) }}
{{- end }}

{{- /* GKE Autopilot allows no objects in kube-system. */}}
{{- if $needsSystemRole }}
{{- include "divvy.role" (list . (print $name ":system") "kube-system" $systemRules) }}
{{- end }}

{{- if $parts.monitors }}
{{- range .Values.metrics.monitors.readSecretsIn }}
{{- include "divvy.role" (list $ (print $name ":references") (trimPrefix "*" .) (include "divvy.referenceRules" $)) }}
{{- end }}
{{- end }}
