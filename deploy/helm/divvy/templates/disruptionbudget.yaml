{{- include "divvy.loadWorkloads" . -}}
{{- with first .Workloads -}}
{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "divvy.metadata" (list . "") }}
spec:
  {{- if eq .Values.controller.type "daemonset" }}
  # maxUnavailable needs a number of replicas, which a DaemonSet lacks.
  minAvailable: 1
  {{- else }}
  maxUnavailable: 1
  {{- end }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "divvy.workloadSelector" . | nindent 6 }}
{{- end }}
{{- end }}
