{{- $parts := include "divvy.parts" . | fromYaml -}}
{{- $policy := .Values.networkPolicy -}}
{{- if $policy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "divvy.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels:
      {{- include "divvy.selector" . | nindent 6 }}
  # Egress stays open, because targets can have any address and port.
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 12345
      from:
        - podSelector:
            matchLabels:
              {{- include "divvy.selector" . | nindent 14 }}
        {{- with $policy.httpFrom }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- if $parts.otlp }}
    - ports:
        - port: 4317
        - port: 4318
      {{- with $policy.otlpFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
