# Generated from deploy/helm/divvy by make manifests.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: divvy-cluster
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: divvy-cluster-token
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
  annotations:
    kubernetes.io/service-account.name: divvy-cluster
type: kubernetes.io/service-account-token
