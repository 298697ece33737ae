{{/*
The parts for programs that run as pods in kube-system, as YAML. A pod has the name as the value
of the label. The flag sets the address of the metrics; public is whether other hosts can reach
them without it.
*/}}
{{- define "divvy.systemPrograms" -}}
scheduler:
  name: kube-scheduler
  label: component
  scheme: https
  port: 10259
  flag: bind-address
  public: true
controllerManager:
  name: kube-controller-manager
  label: component
  scheme: https
  port: 10257
  flag: bind-address
  public: true
etcd:
  name: etcd
  label: component
  scheme: http
  port: 2381
  flag: listen-metrics-urls
  public: false
kubeProxy:
  name: kube-proxy
  label: k8s-app
  scheme: http
  port: 10249
  flag: metrics-bind-address
  public: false
{{- end -}}

{{/* Those of these parts that run, as a list in JSON. */}}
{{- define "divvy.systemParts" -}}
{{- $enabled := list -}}
{{- range $part := list "scheduler" "controllerManager" "etcd" "kubeProxy" -}}
{{- $setting := dig $part "enabled" "auto" $.Values.metrics | toString -}}
{{- $runs := eq $setting "true" -}}

{{- if eq $setting "auto" -}}
{{- $hasAddresses := dig $part "addresses" list $.Values.metrics -}}
{{- $runs = or $hasAddresses (and $.Values.preset (has $part (include "divvy.lookUpReachable" $ | fromJsonArray))) -}}
{{- end -}}

{{- if $runs -}}
{{- $enabled = append $enabled $part -}}
{{- end -}}
{{- end -}}
{{- toJson $enabled -}}
{{- end -}}

{{/*
divvy.reachable for the current cluster. Most templates need the parts, and each lookup is a
request, so the result is cached in the values.
*/}}
{{- define "divvy.lookUpReachable" -}}
{{- if not (hasKey .Values "reachable") -}}
{{- $pods := (lookup "v1" "Pod" "kube-system" "").items -}}

{{- /* The names in kubeadm and in EKS. */ -}}
{{- $proxyConfig := "" -}}
{{- range list "kube-proxy" "kube-proxy-config" -}}
{{- range (lookup "v1" "ConfigMap" "kube-system" .).data -}}
{{- $proxyConfig = print $proxyConfig "\n" . -}}
{{- end -}}
{{- end -}}

{{- $_ := set .Values "reachable" (include "divvy.reachable" (list $pods $proxyConfig)) -}}
{{- end -}}
{{- .Values.reachable -}}
{{- end -}}

{{/*
The parts whose pods all serve metrics to other hosts, as a list in JSON. Arguments: the pods of
kube-system, and the text of kube-proxy's configuration.
*/}}
{{- define "divvy.reachable" -}}
{{- $pods := index . 0 -}}
{{- $proxyConfig := index . 1 -}}

{{- $reachable := list -}}
{{- range $part, $program := include "divvy.systemPrograms" . | fromYaml -}}
{{- $results := list -}}
{{- range $pod := $pods -}}
{{- if eq (dig "metadata" "labels" $program.label "" $pod) $program.name -}}
{{- $results = append $results (include "divvy.podIsReachable" (list $program $pod $proxyConfig)) | uniq -}}
{{- end -}}
{{- end -}}

{{- if and $results (not (has "false" $results)) -}}
{{- $reachable = append $reachable $part -}}
{{- end -}}
{{- end -}}
{{- toJson $reachable -}}
{{- end -}}

{{/* true or false. Arguments: a program, its pod, and the text of kube-proxy's configuration. */}}
{{- define "divvy.podIsReachable" -}}
{{- $program := index . 0 -}}
{{- $container := first (index . 1).spec.containers -}}
{{- $command := concat ($container.command | default list) ($container.args | default list) | join " " -}}

{{- $setting := regexFind (printf "--%s[= ]\\S+" $program.flag) $command -}}
{{- if and (eq $program.name "kube-proxy") (regexMatch "--config[= ]" $command) -}}
{{- /* With a file, kube-proxy ignores the flag. */ -}}
{{- $setting = regexFind "(?m)^metricsBindAddress: \\S+" (index . 2) -}}
{{- end -}}
{{- $addresses := regexReplaceAll "^[^= ]+[= ]|[\"']" $setting "" | splitList "," | compact -}}

{{- $reachable := and (empty $addresses) $program.public -}}
{{- range $addresses -}}
{{- $loopback := regexMatch "^(http://)?(127\\.|localhost|::1$|\\[::1\\])" . -}}
{{- $otherPort := and (regexMatch "(\\.\\d+|\\]):\\d+$" .) (not (hasSuffix (print ":" $program.port) .)) -}}
{{- $needsCertificate := hasPrefix "https:" . -}}
{{- if not (or $loopback $otherPort $needsCertificate) -}}
{{- $reachable = true -}}
{{- end -}}
{{- end -}}
{{- $reachable -}}
{{- end -}}
