package targets

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func newDiscoverer(t *testing.T, c sd.Config) sd.Discoverer {
	t.Helper()
	m := c.NewDiscovererMetrics(prometheus.NewRegistry(), nil)
	if err := m.Register(); err != nil {
		t.Fatal(err)
	}
	d, err := c.NewDiscoverer(sd.DiscovererOptions{Logger: slog.New(slog.DiscardHandler), Metrics: m})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// startDiscoverer runs a discoverer until the test ends, and returns a function that lists its targets.
func startDiscoverer(t *testing.T, c sd.Config) func() []string {
	t.Helper()
	d := newDiscoverer(t, c)
	var mu sync.Mutex
	var groups targetlist.Groups
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { cancel(); wg.Wait() })
	updates := make(chan []*targetgroup.Group)
	wg.Go(func() { d.Run(ctx, updates) })
	wg.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case list := <-updates:
				mu.Lock()
				groups.Merge(targetlist.PackGroups(list))
				mu.Unlock()
			}
		}
	})
	return func() (list []string) {
		mu.Lock()
		defer mu.Unlock()
		for _, target := range groups.List() {
			list = append(list, target.String())
		}
		return list
	}
}

func await(t *testing.T, condition func() bool) {
	t.Helper()
	timeout := time.After(30 * time.Second)
	for tick := time.Tick(20 * time.Millisecond); !condition(); {
		select {
		case <-tick:
		case <-timeout:
			t.Fatal("the condition is never met")
		}
	}
}

func makeMeta(random *rand.Rand, namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: namespace, Name: name, Labels: map[string]string{fmt.Sprint("a.io/", random.IntN(3)): fmt.Sprint(random.IntN(2)), "empty": ""},
		Annotations: map[string]string{"kubectl.kubernetes.io/last-applied-configuration": fmt.Sprint(random.IntN(2))},
	}
}

func makePod(random *rand.Rand, namespace, name, node string) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: makeMeta(random, namespace, name), Spec: corev1.PodSpec{NodeName: node}}
	pod.Status.PodIP = []string{"", "10.0.0.1", "10.0.0.2", "fd00::1"}[random.IntN(4)]
	pod.Spec.InitContainers = []corev1.Container{{Name: "init"}}[:random.IntN(2)]
	ports := []corev1.ContainerPort{{Name: "web", ContainerPort: 80}, {ContainerPort: 81}}
	pod.Spec.Containers = []corev1.Container{{Name: "app", Image: "app:1", Ports: ports[:random.IntN(3)]}}
	return pod
}

// The discoverer follows a random history, and Prometheus' discoverer lists the result once.
func TestTargetsMatchPrometheus(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			api, random := kubefake.Start(t), rand.New(rand.NewPCG(seed, 1))
			server, _ := url.Parse(api.Config().Host)
			c := kubernetes.SDConfig{
				Role: kubernetes.RolePod, APIServer: config.URL{URL: server},
				AttachMetadata:     kubernetes.AttachMetadataConfig{Node: seed&1 != 0, Namespace: seed&2 != 0},
				NamespaceDiscovery: kubernetes.NamespaceDiscovery{Names: []string{"s0", "s1"}[:seed&4/2]},
			}
			ours := startDiscoverer(t, PodConfig{SDConfig: &c, API: kube.Config{Server: server.String()}})
			pick := func(prefix string, n int) string { return fmt.Sprint(prefix, random.IntN(n)) }
			for step := range 300 {
				if step == 100 { // the watches receive the later changes one by one
					api.Set("nodes", &corev1.Node{ObjectMeta: makeMeta(random, "", "n0")})
					await(t, func() bool { return len(ours()) > 0 })
				}
				switch random.IntN(12) {
				case 0, 1:
					api.Set("nodes", &corev1.Node{ObjectMeta: makeMeta(random, "", pick("n", 3))})
				case 2:
					api.Delete("nodes", "", pick("n", 3))
				case 3:
					api.Set("namespaces", &corev1.Namespace{ObjectMeta: makeMeta(random, "", pick("s", 3))})
				case 4, 5:
					api.Delete("pods", pick("s", 3), pick("p", 8))
				default:
					api.Set("pods", makePod(random, pick("s", 3), pick("p", 8), pick("n", 3)))
				}
			}
			api.Set("nodes", &corev1.Node{ObjectMeta: makeMeta(random, "", "n0")})
			theirs := startDiscoverer(t, &c)
			defer func() {
				if t.Failed() {
					t.Logf("-Prometheus +divvy:\n%s", cmp.Diff(theirs(), ours()))
				}
			}()
			await(t, func() bool { return len(ours()) > 0 && slices.Equal(ours(), theirs()) })
		})
	}
}

func TestANewListRemovesOnlyThePodsOfItsWatch(t *testing.T) {
	pods := targetTable{pods: map[watch.Key]podSet{}}
	for _, namespace := range []string{"a", "ab"} {
		pods.applyPods(watch.Key{Namespace: namespace}, change{objects: []*object{{"pod/" + namespace + "/p", []telemetry.Target{{}}}}})
	}
	got := pods.applyPods(watch.Key{Namespace: "a"}, change{isComplete: true})
	if len(got) != 1 || got[0].Source != "pod/a/p" || got[0].Targets != nil || len(pods.pods) != 1 {
		t.Errorf("got %v, and %v are left", got, pods.pods)
	}
}

func TestOnlyStartsOfPodsAndContainersAreNew(t *testing.T) {
	table := targetTable{pods: map[watch.Key]podSet{}}
	f := func(ip, containerID string, phase corev1.PodPhase, want bool) {
		t.Helper()
		pod := &corev1.Pod{
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app"}}},
			Status: corev1.PodStatus{
				PodIP:             ip,
				Phase:             phase,
				ContainerStatuses: []corev1.ContainerStatus{{Name: "app", ContainerID: containerID}},
			},
		}

		groups := table.applyPods(watch.Key{}, change{objects: []*object{converter{}.convertItem(pod)}})
		if got := groups[0].IsNew; got != want {
			t.Errorf("address %q, container %q, %s: new is %t", ip, containerID, phase, got)
		}
	}
	f("", "", corev1.PodPending, false)
	f("10.0.0.1", "", corev1.PodPending, true)
	f("10.0.0.1", "a", corev1.PodRunning, true)
	f("10.0.0.1", "a", corev1.PodRunning, false)
	f("10.0.0.1", "b", corev1.PodRunning, true)
	f("10.0.0.1", "b", corev1.PodSucceeded, false)
	f("", "b", corev1.PodSucceeded, false)
}
