{{- define "divvy.scaleTarget" -}}
scaleTargetRef:
  apiVersion: apps/v1
  kind: {{ include "divvy.kind" . }}
  name: {{ include "divvy.name" . }}
{{- end -}}

{{/* One pod stops at a time, and has finished its handover before the next. */}}
{{- define "divvy.scaleBehavior" -}}
behavior:
  scaleDown:
    stabilizationWindowSeconds: 300
    policies:
      - type: Pods
        value: 1
        periodSeconds: {{ mul 2 .Values.controller.terminationGracePeriodSeconds | min 1800 }}
{{- end -}}

{{- include "divvy.loadWorkloads" . -}}
{{- with first .Workloads -}}
{{- $scaling := .Values.autoscaling -}}
{{- if $scaling.keda.enabled -}}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
{{ include "divvy.metadata" (list . "") }}
spec:
  {{- include "divvy.scaleTarget" . | nindent 2 }}
  minReplicaCount: {{ int $scaling.minReplicas }}
  maxReplicaCount: {{ int $scaling.maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      {{- include "divvy.scaleBehavior" . | nindent 6 }}
  triggers:
    - type: metrics-api
      metricType: AverageValue
      metadata:
        url: {{ ternary "https" "http" .Values.tls.enabled }}://{{ include "divvy.name" . }}-api.{{ .Release.Namespace }}.svc:12345/api/v0/fleet/scale
        valueLocation: needed
        targetValue: "1"
        {{- if .Values.tls.enabled }}
        # The certificate is for another name. The request has no credentials.
        unsafeSsl: "true"
        {{- end }}
{{- else if $scaling.hpa.enabled -}}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "divvy.metadata" (list . "") }}
spec:
  {{- include "divvy.scaleTarget" . | nindent 2 }}
  minReplicas: {{ int $scaling.minReplicas }}
  maxReplicas: {{ int $scaling.maxReplicas }}
  {{- include "divvy.scaleBehavior" . | nindent 2 }}
  metrics:
    - type: External
      external:
        metric:
          name: divvy_balance_needed_nodes
          selector:
            matchLabels:
              job: {{ include "divvy.jobName" (list . "self") }}
        target:
          type: AverageValue
          averageValue: "1"
{{- end }}
{{- end }}
