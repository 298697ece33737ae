apiVersion: v1
kind: ConfigMap
{{ include "divvy.metadata" (list . "") }}
  annotations:
    # For divvy fleet status --expect-config.
    divvy/config-hash: {{ include "divvy.configHash" . | quote }}
data:
  {{- include "divvy.configFiles" . | nindent 2 }}
