{{- /*
A random value would differ each time that helm template renders the chart, and split the cluster.
Kubernetes therefore generates the secret, as the token of an account without roles. The key
"secret" of NAME-cluster overrides it: the chart of 0.4.0 has written it, and users may.
*/ -}}
{{- if and .Values.cluster.useSecret (not .Values.cluster.existingSecret) }}
{{- $name := print (include "divvy.name" .) "-cluster" -}}

{{- /* Helm would delete its Secret if it were left out, and kubectl apply would clear an empty one. */ -}}
{{- $present := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- if dig "metadata" "annotations" "meta.helm.sh/release-name" "" $present -}}
apiVersion: v1
kind: Secret
{{ include "divvy.metadata" (list . "-cluster") }}
data: {{ toJson $present.data }}
---
{{ end -}}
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
