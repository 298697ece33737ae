# Three nodes that share all targets. Peers find each other by the DNS name of the
# headless Service. It includes pods that are not ready; otherwise the first nodes
# could never find each other.
apiVersion: v1
kind: Service
metadata:
  name: divvy
  namespace: divvy
  labels:
    app.kubernetes.io/name: divvy
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: divvy
  ports:
    - name: http
      port: 12345
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: divvy
  namespace: divvy
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: divvy
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: divvy
  namespace: divvy
spec:
  serviceName: divvy
  # With another number, set --cluster.wait-for-size below to more than half of it.
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: divvy
  template:
    metadata:
      labels:
        app.kubernetes.io/name: divvy
    spec:
      serviceAccountName: divvy
      # A node leaves at an announced time, after 6 to 8 seconds and at most 15.
      # Then it has --feature.component-shutdown-deadline to deliver the rest or hand
      # it to a peer. After a crash, the volume has the backlog.
      terminationGracePeriodSeconds: 60
      # The loss of a machine should affect only one node.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: divvy
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: divvy
          image: divvy
          args:
            - run
            - --server.http.listen-addr=0.0.0.0:12345
            - --storage.path=/var/lib/divvy
            - --cluster.enabled
            - --cluster.join-addresses=divvy
            - --cluster.advertise-address=$(POD_IP)
            # The first node does not start scraping alone, and the minority side of a partition
            # waits. Requiring all replicas would stop scraping during a rolling update. After the
            # timeout, the remaining nodes scrape anyway.
            - --cluster.wait-for-size=2
            - --cluster.wait-timeout=15s
            - --feature.component-shutdown-deadline=40s
            - /etc/divvy/config.alloy
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: K8S_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          ports:
            - name: http
              containerPort: 12345
          # True once the node serves its share. There is no liveness probe:
          # a restart does not fix unhealthy components, and peers immediately take over from a
          # node that hangs.
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
            periodSeconds: 2
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/divvy
            - name: data
              mountPath: /var/lib/divvy
      volumes:
        - name: config
          configMap:
            name: divvy
  # The queues of undelivered data. They must outlive the pod.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
