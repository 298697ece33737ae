# Values for GKE Autopilot, which allows no writable host paths and no objects in kube-system.
controller:
  type: statefulset

# Google runs these programs.
metrics:
  scheduler: {enabled: false}
  controllerManager: {enabled: false}
  etcd: {enabled: false}
  kubeProxy: {enabled: false}
  coreDNS: {enabled: false}
