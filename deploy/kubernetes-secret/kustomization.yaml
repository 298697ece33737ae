# The same as ../kubernetes, which uses the Secret divvy-cluster if it exists.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kubernetes
