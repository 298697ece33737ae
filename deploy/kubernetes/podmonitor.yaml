# A PodMonitor for divvy's own pods. It is not part of the kustomization, because it
# needs the PodMonitor CRD.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: divvy
  namespace: divvy
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: divvy
  podMetricsEndpoints:
    - port: http
      interval: 15s
      scrapeTimeout: 10s
