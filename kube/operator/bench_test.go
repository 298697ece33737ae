package operator

import (
	"fmt"
	"log/slog"
	"runtime"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

const (
	benchPods     = 5000
	benchMonitors = 50
)

// realPod returns a pod with the typical fields of a Deployment's pod.
func realPod(i int) *corev1.Pod {
	p := newPod(fmt.Sprintf("web-%d-7d9c5b8f6d-x%04d", i%benchMonitors, i), fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255), map[string]string{
		"app.kubernetes.io/name": "web", "app.kubernetes.io/instance": fmt.Sprint(i % benchMonitors), "app.kubernetes.io/version": "1.2.3",
		"app.kubernetes.io/component": "frontend", "app.kubernetes.io/managed-by": "helm", "pod-template-hash": "7d9c5b8f6d",
	})
	p.UID = "3f0a1a2e-7b1c-4b53-9a63-0f1d0c6f9f11"
	p.Annotations = map[string]string{"checksum/config": "0f1d0c6f9f110f1d0c6f9f110f1d0c6f9f110f1d0c6f9f110f1d0c6f9f11", "prometheus.io/scrape": "true"}
	yes := true
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web-7d9c5b8f6d", Controller: &yes}}
	c := &p.Spec.Containers[0]
	c.Image = "registry.example/shop/web:1.2.3"
	for j := range 20 {
		c.Env = append(c.Env, corev1.EnvVar{Name: fmt.Sprintf("SETTING_%d", j), Value: "a value of some length"})
	}
	c.VolumeMounts = []corev1.VolumeMount{{Name: "config", MountPath: "/etc/web"}, {Name: "token", MountPath: "/var/run/secrets/kubernetes.io/serviceaccount"}}
	p.Status.HostIP = "192.168.0.1"
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app", Image: c.Image, ImageID: "sha256:0f1d0c6f9f11", ContainerID: "containerd://0f1d0c6f9f110f1d0c6f9f11"}}
	for _, kind := range []corev1.PodConditionType{"Initialized", "Ready", "ContainersReady", "PodScheduled"} {
		p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: "True"})
	}
	return p
}

// benchServer returns an API server with pods and monitors.
func benchServer(b *testing.B, spec func(i int) string) *kubefake.Server {
	b.Helper()
	s := kubefake.Start(b)
	for i := range benchPods {
		s.Set("pods", realPod(i))
	}
	for i := range benchMonitors {
		s.Set("podmonitors", podMonitor(b, fmt.Sprintf("m%02d", i), spec(i)))
	}
	return s
}

// benchSession returns a session that has synced with s.
func benchSession(b *testing.B, s *kubefake.Server) *session {
	b.Helper()
	e, got := startEngine(b, Config{Kind: PodMonitors, API: s.Config()})
	eventually(b, "synced", e.Synced)
	jobs, _ := got.lastJobs()
	if len(jobs) != benchMonitors || len(jobs[0].Targets) == 0 {
		b.Fatalf("%d jobs", len(jobs))
	}
	return e.currentSession()
}

// selectiveSpec is the spec of a monitor that selects its share of the pods.
func selectiveSpec(i int) string {
	return fmt.Sprintf(`{selector: {matchLabels: {app.kubernetes.io/instance: "%d"}}, podMetricsEndpoints: [{port: web}]}`, i)
}

// BenchmarkAllTargets relabels all targets of all monitors.
func BenchmarkAllTargets(b *testing.B) {
	run := func(name string, spec func(i int) string) {
		b.Run(name, func(b *testing.B) {
			s := benchSession(b, benchServer(b, spec))
			for b.Loop() {
				tasks := map[string]*task{}
				for name, t := range s.tasks {
					tasks[name] = newTask(t.object, t.scrape, t.sources, restriction{})
				}
				buildJobs(tasks, new(keyindex.Index[uint64]))
			}
		})
	}
	run("each-selects-some", selectiveSpec)
	run("each-selects-all", func(int) string { return webPort })
}

// BenchmarkTranslate translates one monitor.
func BenchmarkTranslate(b *testing.B) {
	s := benchSession(b, benchServer(b, func(int) string { return webPort }))
	c := s.getObject(objectKey{"shop", "m00"})
	for b.Loop() {
		s.translateObject(c, &objectState{})
	}
}

// BenchmarkMemory reports the memory per pod: its cached object, its groups and its target.
func BenchmarkMemory(b *testing.B) {
	server := benchServer(b, selectiveSpec)
	before := liveHeapBytes()
	s := benchSession(b, server)
	for b.Loop() {
	}
	b.ReportMetric(float64(liveHeapBytes()-before)/benchPods, "B/pod")
	runtime.KeepAlive(s)
}

// BenchmarkObjects reports the memory per monitor and the sync time for 20,000 monitors.
func BenchmarkObjects(b *testing.B) {
	const n = 20000
	server := kubefake.Start(b)
	for i := range n {
		server.Set("podmonitors", podMonitor(b, fmt.Sprintf("m%05d", i), selectiveSpec(i)))
	}
	before, began := liveHeapBytes(), time.Now()
	e, got := startEngine(b, Config{Kind: PodMonitors, API: server.Config(), Log: slog.New(slog.DiscardHandler)})
	_, updated := got.lastJobs()
	<-updated
	synced := time.Since(began)
	for b.Loop() {
	}
	b.ReportMetric(float64(liveHeapBytes()-before)/n, "B/object")
	b.ReportMetric(synced.Seconds(), "s-until-synced")
	runtime.KeepAlive(e)
}

func liveHeapBytes() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
