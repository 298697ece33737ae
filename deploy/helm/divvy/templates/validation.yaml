{{- /* The pod that validates the configuration. It runs before the release's other objects exist. */ -}}
{{- define "divvy.validation.pod" -}}
{{- $v := .Values -}}
{{- $secrets := omit (include "divvy.pod.secrets" . | fromYaml) "cluster" -}}
metadata:
  labels:
    {{- /* The release's selector must not match, and a sidecar would keep the Job running. */}}
    {{- $labels := dict "app.kubernetes.io/name" "divvy-validate" "app.kubernetes.io/instance" .Release.Name "sidecar.istio.io/inject" "false" }}
    {{- merge $labels ($v.podLabels | default dict) ($v.commonLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    divvy/config-hash: {{ include "divvy.configHash" . | quote }}
    linkerd.io/inject: disabled
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with $v.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  nodeSelector: {{ toJson $v.nodeSelector }}
  affinity: {{ pick (include "divvy.pod.affinity" . | fromJson) "nodeAffinity" | toJson }}
  {{- if $v.tolerations }}
  tolerations: {{ toJson $v.tolerations }}
  {{- else if eq $v.controller.type "daemonset" }}
  # Any host will do, except a failed one, which has a taint with NoExecute.
  tolerations: [{operator: Exists, effect: NoSchedule}]
  {{- end }}
  securityContext:
    {{- include "divvy.pod.securityContext" (dict "Values" $v "Capabilities" .Capabilities "Parts" dict) | trim | nindent 4 }}
  containers:
    - name: validate
      {{- include "divvy.pod.image" . | nindent 6 }}
      args:
        - validate
        {{- range regexFindAll "--stability\\.level[= ][-a-z]+" (join " " $v.extraArgs) -1 }}
        - {{ replace " " "=" . }}
        {{- end }}
        - /etc/divvy
      env:
        {{- include "divvy.pod.addressEnv" . | nindent 8 }}
        {{- range $v.extraEnv | default list | deepCopy }}
        {{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}
        {{- $_ := set . "optional" true }}
        {{- end }}
        {{- $_ := unset ((.valueFrom).resourceFieldRef | default dict) "containerName" }}
        - {{ toJson . }}
        {{- end }}
        # The arguments of the pods. It comes last, because they may refer to other variables.
        - name: DIVVY_RUN_ARGS
          {{- $context := set (omit . "Parts") "Parts" (include "divvy.parts" . | fromYaml) }}
          value: {{ include "divvy.pod.args" $context | fromYamlArray | rest | join "\n" | toJson }}
      {{- with $v.envFrom }}
      envFrom:
        {{- range deepCopy . }}
        {{- $_ := set (.secretRef | default .configMapRef) "optional" true }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {{ ($v.validation).resources | default $v.resources | toJson }}
      {{- include "divvy.pod.containerSecurityContext" . | nindent 6 }}
      volumeMounts:
        - name: config
          mountPath: /etc/divvy
        {{- range $name, $_ := $secrets }}
        - name: {{ $name }}-secret
          mountPath: /etc/divvy-secrets/{{ $name }}
        {{- end }}
  volumes:
    - name: config
      configMap:
        name: {{ include "divvy.name" . }}-check{{ include "divvy.roleSuffix" . }}
    {{- range $name, $secret := $secrets }}
    - name: {{ $name }}-secret
      secret:
        optional: true
        {{- include "divvy.pod.secretSource" $secret | nindent 8 }}
    {{- end }}
{{- end -}}

{{- define "divvy.validation.hook" -}}
helm.sh/hook: pre-install,pre-upgrade
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}

{{- if include "divvy.isOnByDefault" (.Values.validation).enabled }}
{{- include "divvy.loadWorkloads" . }}
{{- range .Workloads }}
{{- $pod := include "divvy.validation.pod" . }}
{{- /* kubectl apply cannot change the pod of a Job, so the name depends on it. It has at most 63 characters. */}}
{{- $suffix := print "-check-" (sha256sum $pod | trunc 4) }}
---
apiVersion: v1
kind: ConfigMap
{{ include "divvy.metadata" (list . (print "-check" (include "divvy.roleSuffix" .))) }}
  annotations:
    {{- include "divvy.validation.hook" . | nindent 4 }}
    helm.sh/hook-weight: "-1"
data:
  {{- include "divvy.configFiles" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
{{ include "divvy.metadata" (list . $suffix) }}
  annotations:
    {{- include "divvy.validation.hook" . | nindent 4 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # The log of a failure stays for ten minutes: the alert KubeJobFailed fires after 15.
  ttlSecondsAfterFinished: 600
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
