package operator

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/model"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/http"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/kube/targets"
	"github.com/divvy-collector/divvy/kube/watch"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// A fakeDiscoverer forwards the groups that the test sends.
type fakeDiscoverer chan []*targetgroup.Group

func (d fakeDiscoverer) Run(ctx context.Context, out chan<- []*targetgroup.Group) {
	for {
		select {
		case <-ctx.Done():
			return
		case list := <-d:
			out <- list
		}
	}
}

func newTargetGroup(source string, addresses ...string) *targetgroup.Group {
	g := &targetgroup.Group{Source: source, Labels: model.LabelSet{"a": "b", "empty": ""}}
	for _, a := range addresses {
		g.Targets = append(g.Targets, model.LabelSet{"__address__": model.LabelValue(a)})
	}
	return g
}

// runWithSource calls f with a running targetSource of a fakeDiscoverer, in fake time.
func runWithSource(t *testing.T, f func(t *testing.T, in fakeDiscoverer, s *targetSource)) {
	synctest.Test(t, func(t *testing.T) {
		in := make(fakeDiscoverer)
		s := &targetSource{discoverer: in, onChange: func() {}, groups: map[string]*targetGroup{}, dirty: map[string]bool{}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { s.runDiscoverer(ctx); close(done) }()
		f(t, in, s)
		cancel()
		<-done
	})
}

func TestUnchangedGroupIsNotReported(t *testing.T) {
	runWithSource(t, func(t *testing.T, in fakeDiscoverer, s *targetSource) {
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			got := s.Changed()
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("changed: %v; want %v", got, want)
			}
		}
		in <- []*targetgroup.Group{newTargetGroup("x", "1", "2"), nil, newTargetGroup("y")}
		expect("x")
		in <- []*targetgroup.Group{newTargetGroup("x", "2", "1")}
		expect()
		in <- []*targetgroup.Group{newTargetGroup("x", "2"), newTargetGroup("y", "3")}
		expect("x", "y")
		if g := s.Group("x"); len(g.Targets) != 1 || g.Shared.Len() != 1 {
			t.Errorf("x is %v", g)
		}
		in <- []*targetgroup.Group{newTargetGroup("x")}
		expect("x")
		if s.Group("x") != nil {
			t.Error("x is not gone")
		}
		for name := range s.All() {
			if name != "y" {
				t.Errorf("there is a group %s", name)
			}
		}
	})
}

func TestFirstBatchCompletesSync(t *testing.T) {
	runWithSource(t, func(t *testing.T, in fakeDiscoverer, s *targetSource) {
		time.Sleep(targets.SilenceTimeout / 2)
		if s.Seen() {
			t.Error("synced before the first batch")
		}
		in <- []*targetgroup.Group{newTargetGroup("x", "1")}
		synctest.Wait()
		if !s.Seen() {
			t.Error("not synced")
		}
	})
}

func TestSilentDiscovererSyncsAfterTimeout(t *testing.T) {
	runWithSource(t, func(t *testing.T, in fakeDiscoverer, s *targetSource) {
		time.Sleep(targets.SilenceTimeout + 2*targets.ProgressInterval)
		if !s.Seen() {
			t.Error("not synced after the timeout")
		}
	})
}

// openPool returns a sourcePool for a fake API server. It is closed when the test ends.
func openPool(t *testing.T, s *kubefake.Server) *sourcePool {
	t.Helper()
	set, err := watch.Open(s.Config(), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	m, err := newDiscoveryMetrics(nil)
	if err != nil {
		t.Fatal(err)
	}
	p := openSourcePool(set, m, slog.New(slog.DiscardHandler), func() {})
	t.Cleanup(func() { p.Close(); set.Close() })
	return p
}

// mustAcquire returns the Sources of one configuration.
func mustAcquire(t *testing.T, p *sourcePool, c sd.Config) []*targetSource {
	t.Helper()
	list, err := p.Want("a", sd.Configs{c})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func newPodConfig(namespaces ...string) *kubernetes.SDConfig {
	c := kubernetes.DefaultSDConfig
	c.Role, c.NamespaceDiscovery.Names = kubernetes.RolePod, namespaces
	return &c
}

func TestEqualScopesShareOneSource(t *testing.T) {
	s := kubefake.Start(t)
	p := openPool(t, s)
	one, two := mustAcquire(t, p, newPodConfig("a", "b")), mustAcquire(t, p, newPodConfig("b", "c"))
	if len(one) != 2 || len(two) != 2 || one[1] != two[0] || one[0] == two[1] {
		t.Errorf("%v and %v", one, two)
	}
	withNodes := newPodConfig("b")
	withNodes.AttachMetadata.Node = true
	three := mustAcquire(t, p, withNodes)
	if three[0] == one[1] {
		t.Error("scopes with and without node labels share a source")
	}
	if n := len(p.set.Watches()); n != 4 { // pods of a, b and c, and nodes
		t.Errorf("%d watches", n)
	}
	p.Release(one)
	if n := len(p.set.Watches()); n != 3 {
		t.Errorf("%d watches after releasing namespace a", n)
	}
	p.Release(two)
	p.Release(three)
	if n := len(p.set.Watches()); n != 0 {
		t.Errorf("%d watches after releasing all sources", n)
	}
}

func TestEveryRoleSyncsAllItsObjects(t *testing.T) {
	s := kubefake.Start(t)
	meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "a", Name: name} }
	for _, name := range []string{"x", "y", "z"} {
		s.Set("pods", &corev1.Pod{ObjectMeta: meta(name), Status: corev1.PodStatus{PodIP: "10.0.0.1"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c"}}}})
		s.Set("services", &corev1.Service{ObjectMeta: meta(name), Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}})
		s.Set("nodes", &corev1.Node{Name: name, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.2"}}}})
	}
	p := openPool(t, s)
	f := func(role kubernetes.Role, groups int) {
		t.Helper()
		c := newPodConfig("a")
		c.Role = role
		src := mustAcquire(t, p, c)[0]
		defer p.Release([]*targetSource{src})
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for began := time.Now(); !src.Seen(); <-tick.C {
			if time.Since(began) > targets.SilenceTimeout/2 {
				t.Fatalf("%s: not synced: %v", role, src.Err())
			}
		}
		n := 0
		for range src.All() {
			n++
		}
		if n != groups || src.Err() != nil {
			t.Errorf("%s: %d groups; want %d; %v", role, n, groups, src.Err())
		}
	}
	f(kubernetes.RolePod, 3)
	f(kubernetes.RoleService, 3)
	f(kubernetes.RoleNode, 3)
	f(kubernetes.RoleIngress, 0)
	f(kubernetes.RoleEndpoint, 0)
	f(kubernetes.RoleEndpointSlice, 0)
}

func TestSetupErrorReleasesSources(t *testing.T) {
	p := openPool(t, kubefake.Start(t))
	own := newPodConfig("a")
	own.NamespaceDiscovery.IncludeOwnNamespace = true
	if _, err := p.Want("a", sd.Configs{newPodConfig("b"), own}); err == nil {
		t.Error("got no error for the own namespace outside a pod")
	}
	if n := len(p.set.Watches()); n != 0 {
		t.Errorf("%d watches remain after a setup error", n)
	}
}

// logLines passes log output to a test.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

// The job name identifies the failing object among many that use external discovery.
func TestSourceLogsIncludeJobName(t *testing.T) {
	p := openPool(t, kubefake.Start(t))
	log := make(logLines, 8)
	p.log = slog.New(slog.NewTextHandler(log, nil))
	c := http.DefaultSDConfig
	c.URL = "http://127.0.0.1:1/targets"
	list, err := p.Want("scrapeConfig/shop/web/http/0", sd.Configs{&c})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Release(list)
	select {
	case line := <-log:
		if !strings.Contains(line, "job=scrapeConfig/shop/web/http/0") {
			t.Errorf("log line without the job name: %s", line)
		}
	case <-time.After(10 * time.Second):
		t.Error("no line was logged")
	}
}
