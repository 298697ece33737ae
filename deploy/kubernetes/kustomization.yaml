# kubectl apply -k deploy/kubernetes
#
# See "Plain manifests" in docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: divvy
resources:
  - namespace.yaml
  - rbac.yaml
  - secret.yaml
  - statefulset.yaml
# The name of the ConfigMap ends in a hash of the file, so applying a new
# configuration causes a rolling update. No scrape is missed.
configMapGenerator:
  - name: divvy
    files:
      - config.alloy
images:
  - name: divvy
    newName: registry.example.org/divvy # replace with your image
    newTag: latest
