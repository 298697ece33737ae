{{- /* A template that the test adds to the chart. It lists the reachable parts of some clusters. */ -}}
{{- define "clusters" -}}
managed: {}
kubeadm:
  proxyConfig: 'metricsBindAddress: ""'
  commands:
    - [kube-scheduler, --bind-address=127.0.0.1]
    - [kube-controller-manager, "--bind-address=::1"]
    - [etcd, "--listen-metrics-urls=http://127.0.0.1:2381"]
    - [kube-proxy, --config=/config.conf, --metrics-bind-address=0.0.0.0]
opened:
  commands:
    - [kube-scheduler, --bind-address, "::"]
    - [kube-controller-manager]
    - [etcd, "--listen-metrics-urls=http://127.0.0.1:2381,http://10.0.0.1:2381"]
    - [kube-proxy, --metrics-bind-address=0.0.0.0]
unusable:
  commands:
    - [kube-scheduler, --bind-address=0.0.0.0]
    - [kube-scheduler, --bind-address=127.0.0.1]
    - [etcd, "--listen-metrics-urls=https://10.0.0.1:2381"]
    - [kube-proxy, "--metrics-bind-address=0.0.0.0:9000"]
eks:
  proxyConfig: "mode: iptables\nmetricsBindAddress: 0.0.0.0:10249"
  commands:
    - [kube-proxy, --config=/config]
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: reachable
data:
{{- range $name, $cluster := include "clusters" . | fromYaml }}
{{- $pods := list }}
{{- range $cluster.commands }}
{{- $labels := dict (eq (first .) "kube-proxy" | ternary "k8s-app" "component") (first .) }}
{{- $pods = append $pods (dict "metadata" (dict "labels" $labels) "spec" (dict "containers" (list (dict "command" .)))) }}
{{- end }}
  {{ $name }}: {{ include "divvy.reachable" (list $pods ($cluster.proxyConfig | default "")) | quote }}
{{- end }}
