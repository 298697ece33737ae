# Turns the DaemonSet of values.yaml into a StatefulSet with volume claims. Name both files:
#
#   helm upgrade --install alloy grafana/alloy \
#     -f deploy/alloy-chart/values.yaml -f deploy/alloy-chart/statefulset.yaml \
#     -f your-values.yaml --set image.tag=VERSION
global:
  podSecurityContext:
    # The kubelet makes the volume writable for this group, with any files that Alloy has left.
    fsGroup: 473

alloy:
  securityContext:
    runAsUser: 473
    runAsGroup: 473

controller:
  type: statefulset
  replicas: 3

  # The chart rejects a disruption budget for a DaemonSet.
  podDisruptionBudget:
    enabled: true
    maxUnavailable: 1

  # The claim replaces the hostPath.
  volumes:
    extra:
      - name: cluster-secret
        secret:
          secretName: divvy-cluster
  volumeClaimTemplates:
    - metadata:
        name: storage
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
