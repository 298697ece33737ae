{{/* Rejects combinations of values that the schema cannot explain well. */}}
{{- define "divvy.check" -}}
{{- $v := .Values -}}
{{- $parts := include "divvy.parts" . | fromYaml -}}

{{- if not (or $parts.signals $v.extraConfig) -}}
{{- fail "there is no receiver: set metrics.url, logs.url or traces.url, such as --set metrics.url=http://prometheus.monitoring:9090/api/v1/write" -}}
{{- end -}}
{{- if and $v.traces.url (not $parts.otlp) (not $v.extraConfig) -}}
{{- fail "traces.url is set, but no part receives traces: set otlp.enabled=true" -}}
{{- end -}}
{{- if and $parts.logFiles (not $parts.daemonSet) -}}
{{- fail "logs.pods.source=files needs a pod on each host: set controller.type=daemonset, or logs.pods.source=api" -}}
{{- end -}}
{{- if not (or $v.cluster.useSecret $v.tls.enabled) -}}
{{- fail "any pod could join the cluster and get its data: set cluster.useSecret=true or tls.enabled=true; for a running cluster, see divvy doc cluster-settings" -}}
{{- end -}}
{{- if not (regexMatch "^[a-z]" (include "divvy.name" .)) -}}
{{- fail "the name of a Service must begin with a letter: set fullnameOverride" -}}
{{- end -}}
{{- range $label := list "app.kubernetes.io/name" "app.kubernetes.io/instance" -}}
{{- if hasKey ($v.podLabels | default dict) $label -}}
{{- fail (printf "the selector uses the label %s: remove it from podLabels" $label) -}}
{{- end -}}
{{- end -}}
{{- range $label, $_ := pick ($v.commonLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/managed-by" "helm.sh/chart" -}}
{{- fail (printf "the chart sets the label %s: remove it from commonLabels" $label) -}}
{{- end -}}
{{- if and $v.autoscaling.hpa.enabled (has .Release.Namespace $v.excludeNamespaces) -}}
{{- fail "the HorizontalPodAutoscaler follows a metric of divvy: remove its namespace from excludeNamespaces" -}}
{{- end -}}
{{- if and $v.otlp.hostOnly (not $parts.daemonSet) -}}
{{- fail "otlp.hostOnly needs a pod on each host: set controller.type=daemonset" -}}
{{- end -}}

{{- range $signal, $values := pick $v "metrics" "logs" "traces" -}}
{{- if and $values.extraEndpoints (not $values.url) -}}
{{- fail (printf "%s.extraEndpoints needs a first endpoint: set %[1]s.url" $signal) -}}
{{- end -}}
{{- end -}}
{{- range include "divvy.endpoints" . | fromJsonArray -}}
{{- include "divvy.checkReceiver" . -}}
{{- end -}}

{{- $hasCertificate := or $v.tls.existingSecret $v.tls.issuerRef -}}
{{- if and $v.tls.enabled (eq (empty $v.tls.existingSecret) (empty $v.tls.issuerRef)) -}}
{{- fail "tls.enabled needs one certificate: set either tls.existingSecret or tls.issuerRef" -}}
{{- end -}}
{{- if and $hasCertificate (not $v.tls.enabled) -}}
{{- fail "a certificate is set, but TLS is off: set tls.enabled=true, or remove tls.existingSecret and tls.issuerRef" -}}
{{- end -}}

{{- if and ($v.http).existingSecret (not (include "divvy.isOnByDefault" $v.http.restrictClients)) -}}
{{- if or $v.autoscaling.keda.enabled $parts.watchesAgents -}}
{{- fail "KEDA and the scrapes of agents have no password: set http.restrictClients=true" -}}
{{- end -}}
{{- end -}}

{{- if $parts.autoscaled -}}
{{- include "divvy.loadWorkloads" . -}}
{{- $cluster := first .Workloads -}}
{{- include "divvy.checkAutoscaling" (list $cluster.Values (include "divvy.parts" $cluster | fromYaml)) -}}
{{- end -}}
{{- if ($v.largeCluster).enabled -}}
{{- include "divvy.checkLargeCluster" $v -}}
{{- end -}}
{{- end -}}

{{/* Argument: the values. */}}
{{- define "divvy.checkLargeCluster" -}}
{{- if ne .controller.type "daemonset" -}}
{{- fail "largeCluster divides the work of a DaemonSet: set controller.type=daemonset" -}}
{{- end -}}
{{- if .otlp.hostOnly -}}
{{- fail "with largeCluster, the agents receive no OTLP: set otlp.hostOnly=false" -}}
{{- end -}}
{{- if and (or .metrics.forwardTo .logs.forwardTo) (not .largeCluster.agentConfig) -}}
{{- fail "the agents do not get extraConfig: repeat the components that forwardTo needs in largeCluster.agentConfig" -}}
{{- end -}}
{{- end -}}

{{/* Argument: an endpoint. */}}
{{- define "divvy.checkReceiver" -}}
{{- $auth := .auth -}}

{{- $hasKey := or $auth.usernameKey $auth.passwordKey $auth.tokenKey $auth.tenantKey $auth.caKey .keys -}}
{{- if and $auth.existingSecret (not $hasKey) -}}
{{- fail (printf "%s.auth names no key of its Secret: set usernameKey and passwordKey, tokenKey, tenantKey or caKey" .path) -}}
{{- end -}}
{{- if and $hasKey (not $auth.existingSecret) -}}
{{- fail (printf "%s names keys, but no Secret: set %[1]s.auth.existingSecret" .path) -}}
{{- end -}}
{{- if ne (empty $auth.usernameKey) (empty $auth.passwordKey) -}}
{{- fail (printf "basic authentication needs two keys: set both %s.auth.usernameKey and %[1]s.auth.passwordKey" .path) -}}
{{- end -}}
{{- if and $auth.passwordKey $auth.tokenKey -}}
{{- fail (printf "a request cannot have both a password and a token: remove %s.auth.passwordKey or %[1]s.auth.tokenKey" .path) -}}
{{- end -}}
{{- if and .tenant $auth.tenantKey -}}
{{- fail (printf "the tenant is set twice: remove %s.tenant or %[1]s.auth.tenantKey" .path) -}}
{{- end -}}
{{- end -}}

{{/* Arguments: the values, and the parts. */}}
{{- define "divvy.checkAutoscaling" -}}
{{- $v := index . 0 -}}
{{- $parts := index . 1 -}}
{{- $scaling := $v.autoscaling -}}

{{- if $parts.daemonSet -}}
{{- fail "a DaemonSet cannot be autoscaled: set largeCluster.enabled=true, or controller.type to statefulset or deployment" -}}
{{- end -}}
{{- if and $scaling.keda.enabled $scaling.hpa.enabled -}}
{{- fail "two autoscalers would conflict: turn off autoscaling.keda.enabled or autoscaling.hpa.enabled" -}}
{{- end -}}
{{- if gt (int $scaling.minReplicas) (int $scaling.maxReplicas) -}}
{{- fail "autoscaling.minReplicas exceeds the maximum: raise autoscaling.maxReplicas" -}}
{{- end -}}
{{- if not (dig "limits" "memory" "" ($v.resources | default dict)) -}}
{{- fail "the number of needed pods is derived from their memory limit: set resources.limits.memory" -}}
{{- end -}}
{{- if and $scaling.hpa.enabled (not $parts.self) -}}
{{- fail "the HorizontalPodAutoscaler follows a metric of divvy: set metrics.url and metrics.self.enabled=true, or use autoscaling.keda" -}}
{{- end -}}
{{- if and $scaling.keda.enabled $v.networkPolicy.enabled (not $v.networkPolicy.httpFrom) -}}
{{- fail "the NetworkPolicy would block KEDA: add its namespace to networkPolicy.httpFrom" -}}
{{- end -}}
{{- end -}}
