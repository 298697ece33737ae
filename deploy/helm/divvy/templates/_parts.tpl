{{/*
The parts that run, as YAML, with each "auto" resolved. The configuration, the permissions and
the pod are all derived from it.
*/}}
{{- define "divvy.allParts" -}}
{{- $v := .Values -}}
{{- $daemonSet := eq $v.controller.type "daemonset" -}}
{{- $metrics := not (empty $v.metrics.url) -}}
{{- $logs := not (empty $v.logs.url) -}}

{{- $podLogs := and $logs $v.logs.pods.enabled -}}
{{- $source := $v.logs.pods.source | replace "auto" (ternary "files" "api" $daemonSet) -}}
{{- $otlp := and $v.otlp.enabled (or $metrics $logs (not (empty $v.traces.url))) -}}
{{- $sharing := toString $v.cluster.shareDiscovery | replace "auto" (toString $daemonSet) -}}

{{- $signals := list -}}
{{- range list "metrics" "logs" "traces" -}}
{{- if (get $v .).url -}}
{{- $signals = append $signals . -}}
{{- end -}}
{{- end -}}

{{- $monitors := list -}}
{{- range list "PodMonitor" "ServiceMonitor" "Probe" -}}
{{- $defined := $.Capabilities.APIVersions.Has (print "monitoring.coreos.com/v1/" .) -}}
{{- $available := or $defined (not $v.metrics.monitors.detect) -}}
{{- if and $metrics $v.metrics.monitors.enabled $available -}}
{{- $monitors = append $monitors (print (lower .) "s") -}}
{{- end -}}
{{- end -}}

{{- $presetParts := dict -}}
{{- range list "kubeState" "coreDNS" "annotatedServices" -}}
{{- $setting := dig . "enabled" "auto" $v.metrics | toString | replace "auto" (empty $v.preset | not | toString) -}}
{{- $_ := set $presetParts . (and $metrics (eq $setting "true")) -}}
{{- end -}}

daemonSet: {{ $daemonSet }}
autoscaled: {{ or $v.autoscaling.keda.enabled $v.autoscaling.hpa.enabled }}
locality: {{ $v.cluster.locality | replace "auto" (ternary "host" "off" $daemonSet) | quote }}
shareDiscovery: {{ $sharing }}

kubelet: {{ and $metrics $v.metrics.kubelet.enabled }}
cadvisor: {{ and $metrics $v.metrics.cadvisor.enabled }}
apiServer: {{ and $metrics $v.metrics.apiServer.enabled }}
hosts: {{ and $metrics $v.metrics.hosts.enabled $daemonSet }}
annotatedPods: {{ and $metrics $v.metrics.annotatedPods.enabled }}
self: {{ and $metrics $v.metrics.self.enabled }}
watchesAgents: {{ and $metrics $v.metrics.self.enabled (not (empty ($v.largeCluster).enabled)) }}
monitors: {{ toJson $monitors }}
monitorsUseToken: {{ and (has "servicemonitors" $monitors) (not (empty $v.metrics.monitors.allowArbitraryFileAccess)) }}

minimal: {{ and $metrics (eq (toString $v.preset) "minimal") }}
probes: {{ and $metrics $v.metrics.kubelet.enabled (eq (toString $v.preset) "standard") }}
{{- range $part, $runs := $presetParts }}
{{ $part }}: {{ $runs }}
{{- end }}
stateResources: {{ if $presetParts.kubeState }}{{ include "divvy.stateResources" . }}{{ else }}[]{{ end }}
system: {{ if $metrics }}{{ include "divvy.systemParts" . }}{{ else }}[]{{ end }}

logFiles: {{ and $podLogs (eq $source "files") }}
logAPI: {{ and $podLogs (eq $source "api") }}
logPodLabels: {{ and $podLogs (not (empty $v.logs.attachPodLabels)) }}
events: {{ and $logs $v.logs.events.enabled }}

otlp: {{ $otlp }}
podMetadata: {{ and $otlp (or $v.otlp.podMetadata (not (empty (include "divvy.hasTenants" $v)))) }}

signals: {{ toJson $signals }}
{{- end -}}
