# Values for OpenShift's policy restricted-v2, which allows no host paths and assigns the user.
controller:
  type: statefulset

# The chart chooses this itself on OpenShift, but helm template does not know the platform.
podSecurityContext:
  runAsNonRoot: true
  seccompProfile:
    type: RuntimeDefault

# These programs do not run in kube-system.
metrics:
  scheduler: {enabled: false}
  controllerManager: {enabled: false}
  etcd: {enabled: false}
  kubeProxy: {enabled: false}
  coreDNS: {enabled: false}
