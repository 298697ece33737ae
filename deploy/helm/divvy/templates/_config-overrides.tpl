{{/*
The components that the settings of each part change, as YAML. The settings of an exporter have
those of its scrape under the key scrape.
*/}}
{{- define "divvy.config.componentsOfParts" -}}
metrics:
  kubelet: {scrapes: [kubelet, probes]}
  cadvisor: {scrapes: [cadvisor]}
  apiServer: {scrapes: [apiserver]}
  scheduler: {scrapes: [scheduler]}
  controllerManager: {scrapes: [controller_manager]}
  etcd: {scrapes: [etcd]}
  kubeProxy: {scrapes: [kube_proxy]}
  coreDNS: {scrapes: [coredns]}
  annotatedPods: {scrapes: [annotated_pods]}
  annotatedServices: {scrapes: [annotated_services]}
  self: {scrapes: [divvy, agents]}
  kubeState: {scrapes: [kube_state], main: 'prometheus.exporter.kube_state "objects"'}
  hosts: {scrapes: [host, host_network], main: 'prometheus.exporter.unix "host"'}
  monitors: {main: 'prometheus.operator.\w+ "all"'}
logs:
  pods: {main: 'loki.source.(file|kubernetes) "pods"'}
  events: {main: 'loki.source.kubernetes_events "all"'}
{{- end -}}

{{/* A configuration with the settings of all parts. Arguments: the values, and the configuration. */}}
{{- define "divvy.config.applySettings" -}}
{{- $v := index . 0 -}}
{{- $text := index . 1 -}}

{{- range $signal, $parts := include "divvy.config.componentsOfParts" . | fromYaml -}}
{{- range $part, $components := $parts -}}
{{- with $settings := dig $part "settings" dict (get $v $signal) | default dict | deepCopy -}}
{{- include "divvy.config.completeSettings" (list $v $part $settings) -}}

{{- with $components.scrapes -}}
{{- $scrape := empty $components.main | ternary $settings ($settings.scrape | default dict) -}}
{{- if regexMatch "^[1-9]s$" (toString $scrape.scrape_interval) -}}
{{- $scrape = merge $scrape (dict "scrape_timeout" $scrape.scrape_interval) -}}
{{- end -}}
{{- $text = include "divvy.config.override" (list $text (printf `prometheus.scrape "(%s)"` (join "|" .)) $scrape) -}}
{{- $settings = omit $settings "scrape" -}}
{{- end -}}

{{- with $components.main -}}
{{- $text = include "divvy.config.override" (list $text . $settings) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- with $v.otlp.settings -}}
{{- $text = include "divvy.config.override" (list $text `otelcol.receiver.otlp "default"` .) -}}
{{- end -}}
{{- $text -}}
{{- end -}}

{{/* Keeps other values in effect within a replaced setting. Arguments: the values, a part, and its settings. */}}
{{- define "divvy.config.completeSettings" -}}
{{- $metrics := (index . 0).metrics -}}
{{- $settings := index . 2 -}}

{{- if and $settings.labels_allowlist $metrics.attachPodLabels -}}
{{- $_ := merge $settings.labels_allowlist (dict "pods" $metrics.attachPodLabels) -}}
{{- end -}}
{{- if and (eq (index . 1) "monitors") $settings.scrape -}}
{{- $interval := $settings.scrape.default_scrape_interval | default $metrics.scrapeInterval -}}
{{- $timeout := regexMatch "^[1-9]s$" $interval | ternary $interval "10s" -}}
{{- $_ := merge $settings.scrape (dict "default_scrape_interval" $interval "default_scrape_timeout" $timeout) -}}
{{- end -}}
{{- if $settings.file_match -}}
{{- $_ := set $settings.file_match "enabled" true -}}
{{- end -}}
{{- end -}}

{{/*
A setting replaces the chart's argument or block of that name, but rules are added. Strings have no
line breaks, so the indentation shows where each ends. Arguments: the configuration, a regular
expression for the headers of components, and the settings.
*/}}
{{- define "divvy.config.override" -}}
{{- $text := index . 0 -}}
{{- $settings := index . 2 -}}
{{- $body := include "divvy.config.body" (list $settings "") -}}

{{- range $old := regexFindAll (printf `(?ms)^%s \{$.*?^\}` (index . 1)) $text -1 -}}
{{- $new := trimSuffix "}" $old -}}
{{- range without (keys $settings) "rule" -}}
{{- $new = regexReplaceAll (printf `(?m)^\t%s (.*[\[{]\n(?s:.*?)^\t[\]}])?.*\n` .) $new "" -}}
{{- end -}}
{{- $text = replace $old (print $new $body "\n}") $text -}}
{{- end -}}
{{- $text -}}
{{- end -}}
