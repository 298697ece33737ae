{{/*
With largeCluster, a release has two workloads. The same templates render each, from a context
with its own Role and values:

  agent    the DaemonSet, without clustering. It keeps its name and its storage.
  shared   a Deployment. Its pods join the pods of the DaemonSet while those are still members,
           so targets and backlogs move between the layouts as in any rollout.

Each has a ConfigMap of its own, so that a pod of the other layout keeps its configuration.
*/}}

{{/* Sets Workloads of the context to a context for each workload. The first is the cluster. */}}
{{- define "divvy.loadWorkloads" -}}
{{- $base := pick . "Values" "Release" "Chart" "Files" "Capabilities" -}}
{{- $workloads := list $base -}}

{{- if (.Values.largeCluster).enabled -}}
{{- $_ := include "divvy.parts" . -}}{{/* the copies of the values share its lookups */}}
{{- $workloads = list -}}
{{- range $role := list "shared" "agent" -}}
{{- $context := set (omit $base "Values") "Role" $role -}}
{{- $_ := set $context "Values" (toJson $.Values | fromJson) -}}
{{- include (print "divvy.adjustValues." $role) $context.Values -}}
{{- $workloads = append $workloads $context -}}
{{- end -}}
{{- $_ := set (first $workloads) "AgentHash" (include "divvy.configHash" (last $workloads)) -}}
{{- end -}}

{{- $_ := set . "Workloads" $workloads -}}
{{- end -}}

{{- define "divvy.adjustValues.shared" -}}
{{- $_ := set . "agents" (pick . "nodeSelector" "affinity" "tolerations") -}}
{{- $_ := set .controller "type" "deployment" -}}
{{- $_ := set .controller "maxUnavailable" "" -}}
{{- $_ := set .logs.pods "source" (replace "auto" "files" .logs.pods.source) -}}

{{- $resources := dict "requests" (dict "cpu" "250m" "memory" "1Gi") "limits" (dict "memory" "2Gi") -}}
{{- $_ := set . "resources" (.largeCluster.resources | default $resources) -}}
{{- $_ := set . "nodeSelector" (.largeCluster.nodeSelector | default .nodeSelector) -}}
{{- $_ := set . "tolerations" .largeCluster.tolerations -}}
{{- include "divvy.keepPorts" (list . false) -}}
{{- end -}}

{{- define "divvy.adjustValues.agent" -}}
{{- $_ := set .cluster "useSecret" false -}}
{{- $_ := set . "extraConfig" (.largeCluster.agentConfig | default "") -}}
{{- include "divvy.keepPorts" (list . true) -}}

{{- /* Each agent would write the same aggregate. */ -}}
{{- $_ := unset .metrics "aggregation" -}}
{{- $_ := unset (.metrics.reduce | default dict) "aggregations" -}}
{{- end -}}

{{/* Arguments: the values, and whether to keep the extraPorts with a hostPort, or the others. */}}
{{- define "divvy.keepPorts" -}}
{{- $kept := list -}}
{{- range (first .).extraPorts -}}
{{- if eq (hasKey . "hostPort") (last $) -}}
{{- $kept = append $kept . -}}
{{- end -}}
{{- end -}}
{{- $_ := set (first .) "extraPorts" $kept -}}
{{- end -}}

{{/* The parts of one workload, as YAML. Without a Role, they are those of the whole release. */}}
{{- define "divvy.parts" -}}
{{- if not .Role -}}
{{ include "divvy.allParts" . }}
{{- else -}}
{{- $all := include "divvy.allParts" . | fromYaml -}}
{{- $parts := dict "daemonSet" true "agent" true "autoscaled" false "system" list "monitors" list -}}

{{- if eq .Role "agent" -}}
{{- $parts = merge $parts (pick $all "kubelet" "cadvisor" "probes" "hosts" "logFiles" "minimal") -}}
{{- else -}}
{{- $parts = omit $all "kubelet" "cadvisor" "probes" "hosts" "logFiles" -}}
{{- $_ := set $parts "shared" true -}}
{{- $_ := set $parts "ofAgents" (dict "kubelet" $all.kubelet "cadvisor" $all.cadvisor "probes" $all.probes "hosts" .Values.metrics.hosts.enabled) -}}
{{- end -}}
{{- toYaml $parts -}}
{{- end -}}
{{- end -}}

{{/* The suffix of the names of a workload's ConfigMaps. */}}
{{- define "divvy.roleSuffix" -}}
{{ with .Role }}-{{ . }}{{ end }}
{{- end -}}

{{/* The selector of a workload. That of the DaemonSet cannot change. */}}
{{- define "divvy.workloadSelector" -}}
{{ include "divvy.selector" . }}
{{- if eq (toString .Role) "shared" }}
divvy/role: shared
{{- end }}
{{- end -}}

{{/* The selector of the members of the cluster, in whichever workload they are. */}}
{{- define "divvy.memberSelector" -}}
{{ include "divvy.selector" . }}
{{- if (.Values.largeCluster).enabled }}
divvy/member: "true"
{{- end }}
{{- end -}}

{{/* For the commands that would otherwise seem to answer for the whole release. */}}
{{- define "divvy.scopeNote" -}}
{{- if .Parts.agent -}}
This agent sees only the metrics and logs of its host. For all others, ask deployment/{{ include "divvy.name" . }}.
{{- else -}}
These pods do not see the metrics of hosts, kubelets and containers, nor log files; only divvy fleet status covers them. For details, ask a pod with the label divvy/role=agent.
{{- end -}}
{{- end -}}

{{/* The label selector of the DaemonSet's pods. */}}
{{- define "divvy.daemonSetSelector" -}}
divvy/role!=shared,app.kubernetes.io/name={{ include "divvy.nameLabel" . }},app.kubernetes.io/instance={{ .Release.Name }}
{{- end -}}

{{/* The label selector of its hosts. It is empty for the values that no selector can express. */}}
{{- define "divvy.hostSelector" -}}
{{- $v := .Values.agents | default .Values -}}
{{- if not (or $v.affinity $v.tolerations) -}}
{{ range $name, $value := $v.nodeSelector }}{{ $name }}={{ $value }},{{ end }}eks.amazonaws.com/compute-type!=fargate,type!=virtual-kubelet
{{- end -}}
{{- end -}}

{{- define "divvy.config.absentAgents" }}
// A pending pod is no target, so each host without an agent gets one that is down.
discovery.kubernetes "hosts" {
	role = "node"

	selectors {
		role  = "node"
		label = {{ include "divvy.hostSelector" . | quote }}
	}
}
{{- range $label, $targets := dict "all_hosts" "discovery.kubernetes.hosts.targets" "served_hosts" "discovery.relabel.daemon_set.output" }}

discovery.relabel "{{ $label }}" {
	targets = {{ $targets }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "instance") "target_label" "__address__" "replacement" "${1}.has-no-agent.invalid.:12345") }}
}
{{- end }}
{{- include "divvy.config.deduplicate" (list "all_hosts" (list "discovery.relabel.served_hosts.output")) }}

discovery.relabel "absent_agents" {
	targets = discovery.deduplicate.all_hosts.output
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "instance") "target_label" "__meta_kubernetes_pod_node_name") }}
	{{- include "divvy.config.ruleBlock" (dict "replacement" .Release.Namespace "target_label" "namespace") }}
	{{- include "divvy.config.ruleBlock" (dict "replacement" "agent" "target_label" "divvy_role") }}
}
{{- end -}}

{{/* The targets of divvy.config.kubelets in the shared pods. */}}
{{- define "divvy.config.kubeletsOfMembers" }}
// Empty unless the layout is changing. Hosts that are members then leave some kubelets to these pods.
discovery.relabel "nodes" {
	targets = discovery.relabel.daemon_set.output
	{{- $hostIP := list "__meta_kubernetes_pod_host_ip" }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (prepend $hostIP "__meta_kubernetes_pod_label_divvy_role") "regex" ";.+" "action" "keep") }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" $hostIP "target_label" "__address__" "replacement" "${1}:10250") }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" $hostIP "regex" "(.*:.*)" "target_label" "__address__" "replacement" "[${1}]:10250") }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "instance") "target_label" "node") }}
}
{{- end -}}

{{- define "divvy.config.agents" -}}
{{- if .Parts.watchesAgents }}
discovery.kubernetes "agents" {
	role = "pod"

	namespaces {
		names = [{{ quote .Release.Namespace }}]
	}

	selectors {
		role  = "pod"
		label = {{ include "divvy.daemonSetSelector" . | quote }}
	}
}

// While the layout changes, some of these pods are members of the cluster.
discovery.relabel "daemon_set" {
	targets = discovery.kubernetes.agents.targets
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "__meta_kubernetes_pod_container_port_number") "regex" "12345" "action" "keep") }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "__meta_kubernetes_pod_node_name") "target_label" "instance") }}
}

discovery.relabel "agents" {
	targets = discovery.relabel.daemon_set.output
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "__meta_kubernetes_pod_label_divvy_role") "regex" "agent" "action" "keep") }}
	{{- /* An agent that starts is absent, which is no fault at first, and not down. */}}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "__meta_kubernetes_pod_ready" "instance") "regex" "false;(.+)" "target_label" "__address__" "replacement" "${1}.has-no-agent.invalid.:12345") }}
	{{- include "divvy.config.ruleBlock" (dict "source_labels" (list "__meta_kubernetes_namespace") "target_label" "namespace") }}
	{{- include "divvy.config.ruleBlock" (dict "replacement" "agent" "target_label" "divvy_role") }}
}

{{- $knowsHosts := include "divvy.hostSelector" . }}
{{- if $knowsHosts }}
{{ include "divvy.config.absentAgents" . }}
{{- end }}

prometheus.scrape "agents" {
	targets    = array.concat(discovery.relabel.agents.output{{ if $knowsHosts }}, discovery.relabel.absent_agents.output{{ end }})
	forward_to = [{{ include "divvy.systemReceiver" . }}]
	job_name   = {{ include "divvy.jobName" (list . "self") }} + "-agent"

	{{ include "divvy.config.schedule" . }}
	{{- if .Values.tls.enabled }}

	scheme = "https"

	tls_config {
		ca_file     = "/etc/divvy-secrets/tls/ca.crt"
		server_name = {{ include "divvy.serverName" . | quote }}
	}
	{{- end }}

	{{ include "divvy.config.clustering" . }}
}
{{- end }}
{{- end -}}
