# The permissions of divvy. All are read-only.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: divvy
  namespace: divvy
---
# Resources that are listed and watched. Remove the rules that you do not use: a
# component that needs one reports the denied verb and resource, and the others keep
# running.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy
rules:
  # prometheus.operator.podmonitors, .servicemonitors, .probes, .scrapeconfigs
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, servicemonitors, probes, scrapeconfigs]
    verbs: [list, watch]
  # mimir.rules.kubernetes and loki.rules.kubernetes; mimir.alerts.kubernetes
  - apiGroups: [monitoring.coreos.com]
    resources: [prometheusrules, alertmanagerconfigs]
    verbs: [list, watch]
  # loki.source.kubernetes: the logs of containers, and whether they run
  - apiGroups: [""]
    resources: [pods, pods/log]
    verbs: [get]
  # loki.source.kubernetes_events
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch]
  # pods, and the pods behind services
  - apiGroups: [""]
    resources: [pods, services]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # only with kubernetes_role = "endpoints" (the default) or role = "endpoints";
  # Kubernetes has deprecated them, so prefer endpointslice
  - apiGroups: [""]
    resources: [endpoints]
    verbs: [list, watch]
  # only where objects select namespaces by label, and for attach_metadata
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # the zones of nodes, shared discovery, role = "node" and attach_metadata
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  # only for probes of ingresses and role = "ingress"
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy
subjects:
  - kind: ServiceAccount
    name: divvy
    namespace: divvy
---
# Resources that are read by name: credentials and certificates that monitors refer
# to, and the objects of remote.kubernetes.secret and .configmap. They are never
# listed.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy-references
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
# This applies to every namespace. To restrict it, replace it with a RoleBinding with
# the same roleRef and subjects in each allowed namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy-references
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy-references
subjects:
  - kind: ServiceAccount
    name: divvy
    namespace: divvy
