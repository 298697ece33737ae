# Generated from deploy/helm/divvy by make manifests.
---
# The pods find each other through this Service. It includes pods that are not ready,
# because a pod is ready only after it has joined.
apiVersion: v1
kind: Service
metadata:
  name: divvy
  namespace: "divvy"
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
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: divvy
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: divvy
  namespace: "divvy"
  labels:
    app.kubernetes.io/name: divvy
spec:
  replicas: 3
  serviceName: divvy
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
      enableServiceLinks: false
      # A pod leaves the cluster within 15 seconds. Then it has
      # --feature.component-shutdown-deadline to deliver its queues or hand them to a peer.
      terminationGracePeriodSeconds: 60
      nodeSelector:
        kubernetes.io/os: linux
      # The loss of a host should affect only one pod.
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
          image: "divvy:latest"
          args:
            - run
            - --server.http.listen-addr=0.0.0.0:12345
            - --storage.path=/var/lib/divvy
            - --feature.component-shutdown-deadline=40s
            - --cluster.enabled
            - --cluster.join-addresses=divvy
            - --cluster.advertise-address=$(POD_IP)
            - --cluster.secret-file=/etc/divvy-secrets/cluster/secret
            # A smaller group, as after a network split, scrapes only after the timeout. Keep the size
            # above half of the replicas, and below all of them, so that a rollout does not pause.
            - --cluster.wait-for-size=2
            - --cluster.wait-timeout=60s
            - /etc/divvy
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: K8S_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Older images ignore these variables, but would reject their flags.
            - name: DIVVY_CONFIG_WATCH
              value: "true"
            # Other pods get only readiness and metrics unless they authenticate.
            - name: DIVVY_RESTRICT_CLIENTS
              value: "true"
          ports:
            - name: http
              containerPort: 12345
          # A pod is ready when it scrapes its share. There is no liveness probe: a restart does
          # not fix unhealthy components, and peers take over from a pod that hangs.
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            limits:
              memory: 1Gi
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
            - name: cluster-secret
              mountPath: /etc/divvy-secrets/cluster
      volumes:
        - name: config
          configMap:
            name: divvy
        - name: cluster-secret
          # The second source replaces the file of the first if it has the key "secret".
          projected:
            sources:
              - secret:
                  name: "divvy-cluster-token"
                  items:
                    - key: token
                      path: secret
              - secret:
                  name: "divvy-cluster"
                  optional: true
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
