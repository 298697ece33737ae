{{- include "divvy.check" . -}}
{{- $parts := include "divvy.parts" . | fromYaml -}}
{{- $type := .Values.controller.type -}}
apiVersion: apps/v1
kind: {{ include "divvy.kind" . }}
{{ include "divvy.metadata" (list . "") }}
spec:
  {{- if not (or $parts.daemonSet $parts.autoscaled) }}
  replicas: {{ int .Values.controller.replicas }}
  {{- end }}
  {{- if eq $type "daemonset" }}
  # The old and the new pod of a host cannot share its storage.
  updateStrategy:
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  {{- else if eq $type "deployment" }}
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  {{- else }}
  serviceName: {{ include "divvy.name" . }}
  podManagementPolicy: Parallel
  {{- end }}
  selector:
    matchLabels:
      {{- include "divvy.selector" . | nindent 6 }}
  template:
    {{- include "divvy.pod" (dict "Values" .Values "Release" .Release "Chart" .Chart "Parts" $parts) | nindent 4 }}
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
