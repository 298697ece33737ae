package main

import (
	"crypto/sha256"
	"fmt"
	"log"
	"testing"
	"time"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/divvy-collector/divvy/internal/testkit/kubetest"
)

const (
	maxPods    = 1<<17 - 2 // addresses in 198.18.0.0/15, the range reserved for benchmarks
	namespaces = 20
	replicas   = 50 // pods of one application
)

// account is the service account of the collectors. Unlike the administrator, it is subject to the
// API server's flow control.
const account = `
apiVersion: v1
kind: ServiceAccount
metadata: {namespace: monitoring, name: collector}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: collector}
rules: [{apiGroups: [""], resources: [pods, nodes, namespaces], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: collector}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: collector}
subjects: [{kind: ServiceAccount, namespace: monitoring, name: collector}]
`

// startKubernetes starts an API server and creates the nodes and the running pods.
func startKubernetes(tb testing.TB, o options) *kubetest.Server {
	s := kubetest.Start(tb)
	start := time.Now()
	s.AddNamespace("monitoring", nil)
	s.Apply(account)
	for n := range namespaces {
		s.AddNamespace(formatNamespace(n), nil)
	}
	client := s.Client().CoreV1()
	s.Each(o.hosts, func(n int) error {
		_, err := client.Nodes().Create(tb.Context(), makeNode(n), metav1.CreateOptions{})
		return err
	})
	log.Printf("creating %d pods", o.pods)
	s.Each(o.pods, func(n int) error {
		pod := makePod(n, o.hosts)
		pods := client.Pods(pod.Namespace)
		// The API server discards the status of a new pod, so a second request sets it.
		created, err := pods.Create(tb.Context(), pod, metav1.CreateOptions{FieldManager: "kube-controller-manager"})
		if err == nil {
			created.Status = pod.Status
			created.ManagedFields = nil // keeps the stored ones, and saves decoding them
			_, err = pods.UpdateStatus(tb.Context(), created, metav1.UpdateOptions{FieldManager: "kubelet"})
		}
		return err
	})
	log.Printf("created %d hosts and %d pods in %.1f s; the API server has used %.1f s of CPU",
		o.hosts, o.pods, time.Since(start).Seconds(), s.CPU().Seconds())
	return s
}

// updatePods changes an annotation of o.churn pods, which are spread evenly over the hosts. The
// labels of their targets stay the same after relabelling.
func updatePods(tb testing.TB, s *kubetest.Server, o options) {
	patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"example.org/updated": %q}}}`, time.Now().Format(time.RFC3339))
	s.Each(o.churn, func(n int) error {
		pod := makePodMeta(n)
		_, err := s.Client().CoreV1().Pods(pod.Namespace).Patch(tb.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	})
}

func formatNamespace(n int) string { return fmt.Sprintf("team-%d", n%namespaces) }

func formatHost(n int) string { return fmt.Sprintf("worker-%d.eu-west-1.internal", n) }

func makeNode(n int) *core.Node {
	return &core.Node{ObjectMeta: metav1.ObjectMeta{Name: formatHost(n), Labels: map[string]string{
		core.LabelHostname: formatHost(n), core.LabelOSStable: "linux", core.LabelArchStable: "amd64",
		core.LabelTopologyRegion: "eu-west-1", core.LabelTopologyZone: fmt.Sprintf("eu-west-1%c", 'a'+n%3),
	}}}
}

func makePodMeta(n int) metav1.ObjectMeta {
	app := fmt.Sprintf("shop-%d", n/replicas)
	replicaSet := app + "-7d9f8b6c54"
	return metav1.ObjectMeta{
		Namespace: formatNamespace(n / replicas), Name: fmt.Sprintf("%s-%06d", replicaSet, n), GenerateName: replicaSet + "-",
		Labels: map[string]string{
			"app": app, "pod-template-hash": "7d9f8b6c54",
			"app.kubernetes.io/part-of": "payments", "app.kubernetes.io/component": "backend", "app.kubernetes.io/version": "1.24.3",
		},
		Annotations: map[string]string{"prometheus.io/scrape": "true", "prometheus.io/path": "/metrics"},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "apps/v1", Kind: "ReplicaSet", Name: replicaSet, Controller: new(true), BlockOwnerDeletion: new(true),
			UID: types.UID(fmt.Sprintf("3f6c1b52-9d1e-4c7a-8b35-%012d", n/replicas)),
		}},
	}
}

// makePod returns a running pod of a Deployment, with one container and one port.
func makePod(n, hosts int) *core.Pod {
	const image = "registry.eu-west-1.example.org/production/payments/shop/backend-application"
	now := metav1.Now()
	ip := fmt.Sprintf("198.%d.%d.%d", 18+(n+1)>>16, (n+1)>>8&255, (n+1)&255)
	probe := &core.Probe{ProbeHandler: core.ProbeHandler{HTTPGet: &core.HTTPGetAction{Path: "/healthz", Port: intstr.FromString("web")}}}
	var conditions []core.PodCondition
	for _, c := range []core.PodConditionType{core.PodReadyToStartContainers, core.PodInitialized, core.PodReady, core.ContainersReady, core.PodScheduled} {
		conditions = append(conditions, core.PodCondition{Type: c, Status: core.ConditionTrue, LastTransitionTime: now})
	}
	return &core.Pod{
		ObjectMeta: makePodMeta(n),
		Spec: core.PodSpec{
			NodeName: formatHost(n % hosts),
			Containers: []core.Container{{
				Name: "app", Image: image + ":1.24.3", Args: []string{"--config=/etc/app/config.yaml"},
				Ports: []core.ContainerPort{{Name: "web", ContainerPort: 8080}},
				Env:   []core.EnvVar{{Name: "LOG_LEVEL", Value: "info"}, {Name: "DATABASE_HOST", Value: "postgres.payments.svc.cluster.local"}},
				Resources: core.ResourceRequirements{
					Requests: core.ResourceList{core.ResourceCPU: resource.MustParse("100m"), core.ResourceMemory: resource.MustParse("128Mi")},
					Limits:   core.ResourceList{core.ResourceMemory: resource.MustParse("256Mi")},
				},
				VolumeMounts:  []core.VolumeMount{{Name: "config", MountPath: "/etc/app", ReadOnly: true}},
				LivenessProbe: probe, ReadinessProbe: probe,
			}},
			Volumes: []core.Volume{{Name: "config", VolumeSource: core.VolumeSource{
				ConfigMap: &core.ConfigMapVolumeSource{LocalObjectReference: core.LocalObjectReference{Name: "shop-config"}},
			}}},
		},
		Status: core.PodStatus{
			Phase: core.PodRunning, QOSClass: core.PodQOSBurstable, StartTime: &now, Conditions: conditions,
			PodIP: ip, PodIPs: []core.PodIP{{IP: ip}}, HostIP: fmt.Sprintf("192.0.2.%d", 1+n%hosts%254),
			ContainerStatuses: []core.ContainerStatus{{
				Name: "app", Ready: true, Started: new(true), State: core.ContainerState{Running: &core.ContainerStateRunning{StartedAt: now}},
				Image: image + ":1.24.3", ImageID: fmt.Sprintf("%s@sha256:%x", image, computeDigest("image", n/replicas)),
				ContainerID: fmt.Sprintf("containerd://%x", computeDigest("container", n)),
			}},
		},
	}
}

// computeDigest returns an ID that compresses as badly as a real one.
func computeDigest(kind string, n int) [sha256.Size]byte {
	return sha256.Sum256(fmt.Append(nil, kind, n))
}
