{{- include "divvy.loadWorkloads" . -}}
{{- range .Workloads }}
---
apiVersion: v1
kind: ConfigMap
{{ include "divvy.metadata" (list . (include "divvy.roleSuffix" .)) }}
  annotations:
    # For divvy fleet status --expect-config.
    divvy/config-hash: {{ include "divvy.configHash" . | quote }}
data:
  {{- include "divvy.configFiles" . | nindent 2 }}
{{- end }}
