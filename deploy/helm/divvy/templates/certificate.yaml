{{- with .Values.tls.issuerRef -}}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "divvy.metadata" (list $ "") }}
spec:
  secretName: {{ include "divvy.name" $ }}-tls
  dnsNames:
    - {{ include "divvy.serverName" $ | quote }}
  usages: [digital signature, key encipherment, server auth, client auth]
  issuerRef:
    {{- toYaml . | nindent 4 }}
{{- end }}
