{{- $parts := include "divvy.parts" . | fromYaml -}}
# The pods find each other through this Service. It includes pods that are not ready,
# because a pod is ready only after it has joined.
apiVersion: v1
kind: Service
{{ include "divvy.metadata" (list . "") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "divvy.memberSelector" . | nindent 4 }}
  ports:
    - name: {{ include "divvy.portName" . }}
      port: 12345
      {{- with (.Values.port).appProtocol }}
      appProtocol: {{ quote . }}
      {{- end }}
{{- if $parts.otlp }}
---
apiVersion: v1
kind: Service
{{ include "divvy.metadata" (list . "-otlp") }}
spec:
  {{- if .Values.otlp.hostOnly }}
  internalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "divvy.memberSelector" . | nindent 4 }}
  ports:
    - name: otlp-grpc
      port: 4317
      targetPort: otlp-grpc
      appProtocol: grpc
    - name: otlp-http
      port: 4318
      targetPort: otlp-http
      appProtocol: http
{{- end }}
{{- if .Values.autoscaling.keda.enabled }}
---
# KEDA must reach only pods that are ready.
apiVersion: v1
kind: Service
{{ include "divvy.metadata" (list . "-api") }}
spec:
  selector:
    {{- include "divvy.memberSelector" . | nindent 4 }}
  ports:
    - name: {{ include "divvy.portName" . }}
      port: 12345
      {{- with (.Values.port).appProtocol }}
      appProtocol: {{ quote . }}
      {{- end }}
{{- end }}
{{- with .Values.extraPorts }}
---
apiVersion: v1
kind: Service
{{ include "divvy.metadata" (list $ "-extra") }}
spec:
  selector:
    {{- include "divvy.memberSelector" $ | nindent 4 }}
  ports:
    {{- range . }}
    - {{ omit . "hostPort" | toJson }}
    {{- end }}
{{- end }}
