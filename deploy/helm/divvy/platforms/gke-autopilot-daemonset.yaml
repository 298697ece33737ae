# Add these values after gke-autopilot.yaml to read logs from files. Of the host, Autopilot allows
# only /var/log, read-only.
controller:
  type: daemonset
metrics:
  hosts: {enabled: false}
logs:
  pods: {dockerDirectory: ""}

storage:
  hostPath: ""
# Autopilot's default is less than storage.size.
resources:
  requests: {ephemeral-storage: 6Gi}
  limits: {ephemeral-storage: 6Gi}

# Autopilot rejects the labels of the chart's own affinity.
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/os, operator: In, values: [linux]}
