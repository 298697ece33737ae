apiVersion: v1
kind: ConfigMap
{{ include "divvy.metadata" (list . "") }}
data:
  config.alloy: |
    {{- include "divvy.config" . | nindent 4 }}
  {{- with .Values.extraConfig }}
  extra.alloy: {{ quote . }}
  {{- end }}
