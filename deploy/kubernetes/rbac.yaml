# Generated from deploy/helm/divvy by make manifests.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: divvy
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy
  labels:
    app.kubernetes.io/name: divvy
rules:
  # Kubelets, zones, shared discovery, and attachMetadata of monitors.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  # Monitors can select targets in any namespace, and any pod can send OTLP.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list, watch]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, servicemonitors, probes]
    verbs: [list, watch]
  # For further components.
  - apiGroups:
    - monitoring.coreos.com
    resources:
    - scrapeconfigs
    - prometheusrules
    - alertmanagerconfigs
    verbs:
    - list
    - watch
  - apiGroups:
    - ""
    resources:
    - endpoints
    - events
    - namespaces
    verbs:
    - list
    - watch
  - apiGroups:
    - ""
    resources:
    - pods
    - pods/log
    verbs:
    - get
  - nonResourceURLs:
    - /metrics
    verbs:
    - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: divvy-references
  labels:
    app.kubernetes.io/name: divvy
rules:
  # Credentials and certificates are read by name, and never listed.
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy
  labels:
    app.kubernetes.io/name: divvy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy
subjects:
  - kind: ServiceAccount
    name: divvy
    namespace: "divvy"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: divvy-references
  labels:
    app.kubernetes.io/name: divvy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: divvy-references
subjects:
  - kind: ServiceAccount
    name: divvy
    namespace: "divvy"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: divvy-peers
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
rules:
  # The addresses of peers, which DNS can report late.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: divvy-peers
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: divvy-peers
subjects:
  - kind: ServiceAccount
    name: divvy
    namespace: "divvy"
