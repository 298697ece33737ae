# Values that run divvy in Grafana's chart for Alloy, as a DaemonSet. See docs/migrate.md.
#
#   kubectl create secret generic divvy-cluster --from-literal=secret="$(head -c 32 /dev/urandom | base64)"
#   helm upgrade --install alloy grafana/alloy \
#     -f deploy/alloy-chart/values.yaml -f your-values.yaml --set image.tag=VERSION
#
# If Alloy runs as a cluster, the secret needs another content during the switch.
#
# Helm does not merge lists. If your values set alloy.extraArgs, alloy.mounts.extra or
# controller.volumes.extra, copy the entries of this file into them.
image:
  registry: ghcr.io
  repository: divvy-collector/divvy

alloy:
  # The chart's default, /tmp/alloy, is deleted whenever the container restarts.
  storagePath: /var/lib/alloy
  mounts:
    extra:
      - name: storage
        mountPath: /var/lib/alloy
      - name: cluster-secret
        mountPath: /etc/divvy-secrets/cluster

  # Only root can write to a new hostPath, and read /var/log/pods.
  securityContext:
    runAsUser: 0
    runAsGroup: 0

  # Components with a clustering block share their targets, and a pod that stops during an
  # outage hands its backlog to a peer.
  clustering:
    enabled: true

  extraArgs:
    - --feature.component-shutdown-deadline=40s
    - --cluster.secret-file=/etc/divvy-secrets/cluster/secret
    # Other pods, and an Ingress, get only readiness and metrics unless the http block has a password.
    - --server.http.restrict-clients

  # divvy derives its memory budget from the limit.
  resources:
    requests:
      cpu: 100m
      memory: 512Mi
    limits:
      memory: 512Mi

controller:
  type: daemonset

  # A pod needs up to 15 seconds to leave the cluster, and then the shutdown deadline.
  terminationGracePeriodSeconds: 60

  # The next pod on the node finds the queues and read positions here. Each release needs its
  # own path.
  volumes:
    extra:
      - name: storage
        hostPath:
          path: /var/lib/divvy-alloy-chart
          type: DirectoryOrCreate
      - name: cluster-secret
        secret:
          secretName: divvy-cluster
