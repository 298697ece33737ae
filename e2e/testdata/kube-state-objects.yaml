# One object of each default resource of kube-state-metrics.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Node
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  taints: [{key: spot, effect: NoSchedule}]
---
apiVersion: v1
kind: Pod
metadata: {namespace: shop, name: web, labels: {team: a, app.kubernetes.io/name: web}, annotations: {note: "two\n\"lines\""}}
spec:
  nodeSelector: {disk: ssd}
  initContainers: [{name: init, image: app}]
  containers: [{name: app, image: app, resources: {limits: {cpu: 100m, memory: 1Gi}}}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: web}}]
---
apiVersion: v1
kind: Secret
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
---
apiVersion: v1
kind: ConfigMap
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  ports: [{port: 80}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  csi: {driver: example.org, volumeHandle: web}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: ReplicationController
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  schedule: "0 3 * * *"
  timeZone: Europe/Berlin
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: app, image: app}]}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  maxReplicas: 3
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  selector: {matchLabels: {app: web}}
  minAvailable: 1
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  holderIdentity: web
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
addressType: IPv4
endpoints: [{addresses: [192.0.2.7], conditions: {ready: true}}]
ports: [{name: http, port: 80}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  rules: [{host: example.org, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  podSelector: {}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
provisioner: example.org
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  attacher: example.org
  nodeName: web
  source: {persistentVolumeName: web}
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  signerName: example.org/web
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHTk1FRUNBUUF3RGpFTU1Bb0dBMVVFQXd3RGQyVmlNQ293QlFZREsyVndBeUVBeUtSc0xDbTVDcXF6VWdWRwpaVExIT2ZJaDc1eXEweHFHTnEwaDRhSmZtSitnQURBRkJnTXJaWEFEUVFCUzR5VFIvWjFuMU5UR1lBc05oSTh0CldNeU5yaC9CeWUxRVFIK2F3T2FySmdvQnlDbFgwQjliRkRMYXpuWWdzYjV4Tmx0TTJ3d3dia1pXSGN5a3haME0KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
webhooks: # without rules, so it is never called
- {name: web.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: shop, name: web}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
webhooks: # without rules, so it is never called
- {name: web.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: shop, name: web}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [DELETE], resources: [deployments]}]}
  validations: [{expression: "true"}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: web, labels: {team: a}, annotations: {note: b}}
spec:
  policyName: web
  validationActions: [Audit]
---
apiVersion: v1
kind: LimitRange
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  limits: [{type: Container, max: {memory: 2Gi}}]
---
apiVersion: v1
kind: ResourceQuota
metadata: {namespace: shop, name: web, labels: {team: a}, annotations: {note: b}}
spec:
  hard: {pods: "10"}
