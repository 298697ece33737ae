{{- define "divvy.workload" -}}
{{- $parts := include "divvy.parts" . | fromYaml -}}
{{- $type := .Values.controller.type -}}

{{- /*
An upgrade that removes replicas resets it to 1. The upgrade that turns autoscaling on therefore
repeats the present number, and the annotation makes the later ones do so too.
*/ -}}
{{- $presentReplicas := 0 -}}
{{- if $parts.autoscaled -}}
{{- $name := include "divvy.name" . -}}
{{- $present := lookup "apps/v1" (include "divvy.kind" .) .Release.Namespace $name -}}
{{- $hpa := lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name -}}
{{- $kedaHPA := lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace (print "keda-hpa-" $name) -}}
{{- $isKept := dig "metadata" "annotations" "divvy/keep-replicas" "" $present -}}
{{- if or $isKept (not (or $hpa $kedaHPA)) -}}
{{- $presentReplicas = dig "spec" "replicas" .Values.autoscaling.initialReplicas $present -}}
{{- end -}}
{{- end -}}

apiVersion: apps/v1
kind: {{ include "divvy.kind" . }}
{{ include "divvy.metadata" (list . "") }}
  {{- if $presentReplicas }}
  annotations:
    divvy/keep-replicas: "true"
  {{- end }}
spec:
  {{- if $presentReplicas }}
  replicas: {{ int $presentReplicas }}
  {{- else if not (or $parts.daemonSet $parts.autoscaled) }}
  replicas: {{ int .Values.controller.replicas }}
  {{- end }}
  {{- if $parts.agent }}
  # After a change of the layout, the shared pods need this long to join. Some hosts must still be members.
  minReadySeconds: 30
  {{- end }}
  {{- if eq $type "daemonset" }}
  # The old and the new pod of a host cannot share its storage.
  updateStrategy:
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: {{ .Values.controller.maxUnavailable | default (empty $parts.agent | ternary 1 "10%") }}
  {{- else if eq $type "deployment" }}
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: {{ .Values.controller.maxUnavailable | default 0 }}
  {{- else }}
  serviceName: {{ include "divvy.name" . }}
  podManagementPolicy: Parallel
  {{- with .Values.controller.maxUnavailable }}
  updateStrategy:
    rollingUpdate:
      maxUnavailable: {{ . }}
  {{- end }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "divvy.workloadSelector" . | nindent 6 }}
  template:
    {{- include "divvy.pod" (set (omit . "Parts") "Parts" $parts) | nindent 4 }}
  {{- if eq $type "statefulset" }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
  {{- end }}
{{- end -}}

{{- include "divvy.check" . -}}
{{- include "divvy.loadWorkloads" . -}}
{{- range .Workloads }}
---
{{ include "divvy.workload" . }}
{{- end }}
