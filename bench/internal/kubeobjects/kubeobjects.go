// Package kubeobjects fills an API server with nodes and running pods for benchmarks.
package kubeobjects

import (
	"context"
	"crypto/sha256"
	"fmt"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// MaxPods is the number of addresses in 198.18.0.0/15, the range reserved for benchmarks.
const MaxPods = 1<<17 - 2

// A Layout has the numbers of objects.
type Layout struct{ Namespaces, Hosts, Pods int }

// Create creates all objects.
func (l Layout) Create(ctx context.Context, s *kubetest.Server) {
	for n := range l.Namespaces {
		s.AddNamespace(l.formatNamespace(n), nil)
	}

	s.Each(l.Hosts, func(n int) error {
		_, err := s.Client().CoreV1().Nodes().Create(ctx, makeNode(n), metav1.CreateOptions{})
		return err
	})
	s.Each(l.Pods, func(n int) error { return l.CreatePod(ctx, s, n) })
}

// CreatePod creates pod n.
func (l Layout) CreatePod(ctx context.Context, s *kubetest.Server, n int) error {
	pod := l.makePod(n)
	pods := s.Client().CoreV1().Pods(pod.Namespace)
	created, err := pods.Create(ctx, pod, metav1.CreateOptions{FieldManager: "kube-controller-manager"})
	if err != nil {
		return err
	}

	// The API server discards the status of a new pod, so a second request sets it.
	created.Status = pod.Status
	created.ManagedFields = nil // keeps the stored ones, and saves decoding them
	_, err = pods.UpdateStatus(ctx, created, metav1.UpdateOptions{FieldManager: "kubelet"})
	return err
}

// countReplicas returns the pods of one application: 50, unless namespaces would then stay empty.
func (l Layout) countReplicas() int { return max(1, min(50, l.Pods/l.Namespaces)) }

func (l Layout) formatNamespace(n int) string { return fmt.Sprintf("team-%d", n%l.Namespaces) }

func formatHost(n int) string { return fmt.Sprintf("worker-%d.eu-west-1.internal", n) }

func makeNode(n int) *core.Node {
	return &core.Node{Name: formatHost(n), Labels: map[string]string{
		core.LabelHostname: formatHost(n), core.LabelOSStable: "linux", core.LabelArchStable: "amd64",
		core.LabelTopologyRegion: "eu-west-1", core.LabelTopologyZone: fmt.Sprintf("eu-west-1%c", 'a'+n%3),
	}}
}

// MakePodMeta returns the metadata of pod n.
func (l Layout) MakePodMeta(n int) metav1.ObjectMeta {
	replicas := l.countReplicas()
	app := fmt.Sprintf("shop-%d", n/replicas)
	replicaSet := app + "-7d9f8b6c54"
	return metav1.ObjectMeta{
		Namespace: l.formatNamespace(n / replicas), Name: fmt.Sprintf("%s-%06d", replicaSet, n), GenerateName: replicaSet + "-",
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
func (l Layout) makePod(n int) *core.Pod {
	const image = "registry.eu-west-1.example.org/production/payments/shop/backend-application"
	now := metav1.Now()
	ip := fmt.Sprintf("198.%d.%d.%d", 18+(n+1)>>16, (n+1)>>8&255, (n+1)&255)
	probe := &core.Probe{HTTPGet: &core.HTTPGetAction{Path: "/healthz", Port: intstr.FromString("web")}}
	var conditions []core.PodCondition
	for _, c := range []core.PodConditionType{core.PodReadyToStartContainers, core.PodInitialized, core.PodReady, core.ContainersReady, core.PodScheduled} {
		conditions = append(conditions, core.PodCondition{Type: c, Status: core.ConditionTrue, LastTransitionTime: now})
	}
	return &core.Pod{
		ObjectMeta: l.MakePodMeta(n),
		Spec: core.PodSpec{
			NodeName: formatHost(n % l.Hosts),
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
			Volumes: []core.Volume{{
				Name:      "config",
				ConfigMap: &core.ConfigMapVolumeSource{Name: "shop-config"},
			}},
		},
		Status: core.PodStatus{
			Phase: core.PodRunning, QOSClass: core.PodQOSBurstable, StartTime: &now, Conditions: conditions,
			PodIP: ip, PodIPs: []core.PodIP{{IP: ip}}, HostIP: fmt.Sprintf("192.0.2.%d", 1+n%l.Hosts%254),
			ContainerStatuses: []core.ContainerStatus{{
				Name: "app", Ready: true, Started: new(true), State: core.ContainerState{Running: &core.ContainerStateRunning{StartedAt: now}},
				Image: image + ":1.24.3", ImageID: fmt.Sprintf("%s@sha256:%x", image, computeDigest("image", n/l.countReplicas())),
				ContainerID: fmt.Sprintf("containerd://%x", computeDigest("container", n)),
			}},
		},
	}
}

// computeDigest returns an ID that compresses as badly as a real one.
func computeDigest(kind string, n int) [sha256.Size]byte {
	return sha256.Sum256(fmt.Append(nil, kind, n))
}
