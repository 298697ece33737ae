{{- if and .Values.cluster.useSecret (not .Values.cluster.existingSecret) }}
{{- /* A new secret would split the cluster during the rollout, so an upgrade keeps the present one. */}}
{{- $present := lookup "v1" "Secret" .Release.Namespace (print (include "divvy.name" .) "-cluster") -}}
apiVersion: v1
kind: Secret
{{ include "divvy.metadata" (list . "-cluster") }}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $present | quote }}
{{- end }}
