{{- /*
A random value would differ each time that helm template renders the chart, and split the cluster.
Kubernetes therefore generates the secret, as the token of an account without roles. The key
"secret" of NAME-cluster overrides it: the chart of 0.4.0 has written it, and users may.
*/ -}}
{{- if and .Values.cluster.useSecret (not .Values.cluster.existingSecret) }}
{{- $name := print (include "divvy.name" .) "-cluster" -}}
apiVersion: v1
kind: Secret
{{ include "divvy.metadata" (list . "-cluster") }}
{{- with lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" "" }}
data:
  secret: {{ quote . }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "divvy.metadata" (list . "-cluster") }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
{{ include "divvy.metadata" (list . "-cluster-token") }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}
type: kubernetes.io/service-account-token
{{- end }}
