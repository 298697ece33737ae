# kubectl apply -k deploy/kubernetes-secret
#
# The manifests of ../kubernetes with a cluster secret. The pods need the Secret divvy-cluster;
# see "Plain manifests" in docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kubernetes
patches:
  - target: {kind: StatefulSet, name: divvy}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/1
        value: --cluster.secret-file=/etc/divvy-secrets/cluster/secret
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: cluster-secret, mountPath: /etc/divvy-secrets/cluster}
      - op: add
        path: /spec/template/spec/volumes/-
        value: {name: cluster-secret, secret: {secretName: divvy-cluster}}
