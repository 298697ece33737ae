package e2e

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

var longTrouble = flag.Bool("long-trouble", false, "in TestKubernetesLogs…, the API server is down for 60 s, a balancer closes connections every 20 s, a label changes every 10 s and a container crashes for 10 minutes")

// pickDuration returns long with -long-trouble, and otherwise short.
func pickDuration(short, long time.Duration) time.Duration {
	if *longTrouble {
		return long
	}
	return short
}

// A loadBalancer proxies connections to an API server, and periodically closes all of them.
type loadBalancer struct {
	net.Listener
	to   string
	gate sync.RWMutex // responses are held back while a test has locked it

	mu   sync.Mutex
	open map[net.Conn]bool
	cuts int
}

// startLoadBalancer starts a load balancer that stops with the test.
func startLoadBalancer(t *testing.T, to string, every time.Duration) *loadBalancer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &loadBalancer{Listener: l, to: to, open: map[net.Conn]bool{}}
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for {
			c, err := b.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { b.proxyConn(c) })
		}
	})
	wg.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				b.closeConns()
			case <-done:
				return
			}
		}
	})
	t.Cleanup(func() {
		close(done)
		l.Close()
		b.closeConns()
		wg.Wait()
	})
	return b
}

// proxyConn copies both ways until one side has ended.
func (b *loadBalancer) proxyConn(c net.Conn) {
	defer c.Close()
	s, err := net.Dial("tcp", b.to)
	if err != nil {
		return
	}
	defer s.Close()
	b.mu.Lock()
	b.open[c] = true
	b.mu.Unlock()
	go func() { _, _ = io.Copy(s, c); s.Close() }()
	_, _ = io.Copy(gatedWriter{c, &b.gate}, s)
	b.mu.Lock()
	delete(b.open, c)
	b.mu.Unlock()
}

// A gatedWriter waits for a lock before each write.
type gatedWriter struct {
	to   io.Writer
	gate *sync.RWMutex
}

func (w gatedWriter) Write(p []byte) (int, error) {
	w.gate.RLock()
	defer w.gate.RUnlock()
	return w.to.Write(p)
}

// routeNode makes a node reach the API server at url through the balancer.
func (b *loadBalancer) routeNode(d *divvy, url string) {
	d.fx.t.Helper()
	last := len(d.env) - 1
	d.env[last] = "KUBECONFIG=" + b.rewriteKubeconfig(d.fx.t, strings.TrimPrefix(d.env[last], "KUBECONFIG="), url)
}

func (b *loadBalancer) closeConns() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) > 0 {
		b.cuts++
	}
	for c := range b.open {
		c.Close()
	}
}

// rewriteKubeconfig returns a copy of a kubeconfig file that leads to the balancer.
func (b *loadBalancer) rewriteKubeconfig(t *testing.T, kubeconfig, url string) string {
	t.Helper()
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(strings.ReplaceAll(string(text), url, "https://"+b.Addr().String())), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A load balancer repeatedly closes all connections, pod labels keep changing, and the API server
// has an outage. Each line arrives once.
func TestKubernetesLogsSurviveCutsAndOutages(t *testing.T) {
	t.Parallel()
	s := newPodLogSetup(t, 10, "a", "b")
	b := startLoadBalancer(t, strings.TrimPrefix(s.api.URL(), "https://"), pickDuration(3*time.Second, 20*time.Second))
	for _, name := range []string{"a", "b"} {
		d := s.node(name)
		b.routeNode(d, s.api.URL())
		d.configure(strings.Replace(fmt.Sprintf(podLogsConfig, s.namespace, s.host), "discovery.relabel \"pods\" {", `discovery.relabel "pods" {
  rule {
    source_labels = ["__meta_kubernetes_pod_annotation_note"]
    target_label  = "note"
  }
`, 1))
	}
	stop := s.startWriting()
	s.start("a", "b")
	notes := 0
	change := func(long time.Duration) {
		every := pickDuration(2*time.Second, 10*time.Second)
		for end := time.Now().Add(long); time.Now().Before(end); s.wait(every) {
			notes++
			s.api.Each(len(s.pods), func(i int) error {
				patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"note":"%d"}}}`, notes)
				_, err := s.api.Client().CoreV1().Pods(s.namespace).Patch(t.Context(), fmt.Sprintf("p%04d", i), types.MergePatchType, patch, metav1.PatchOptions{})
				return err
			})
		}
	}
	change(pickDuration(15*time.Second, time.Minute))
	s.api.Stop()
	s.wait(pickDuration(10*time.Second, time.Minute))
	s.api.Restart()
	change(pickDuration(10*time.Second, time.Minute))
	stop()
	s.checkLines(0)
	labels := map[string]bool{}
	for _, l := range s.receiver.Lines() {
		labels[l.Labels] = true
	}
	t.Logf("%d cuts, %d changes of labels, %d streams", b.cuts, notes, len(labels))
	if b.cuts < 3 || len(labels) < 2*len(s.pods) {
		t.Error("too few disconnects or label changes occurred")
	}
}

// The subtests share a kubelet, and each reads the logs of its own namespace.
func TestKubernetesContainers(t *testing.T) {
	t.Parallel()
	api := kubetest.Start(t)
	grantPermissions(t, api)
	kubelet := api.StartKubelet("n1")
	t.Run("a crash loop costs less than a request a second", func(t *testing.T) { crashLoop(t, api, kubelet) })
	t.Run("a kubelet misses a rotation", func(t *testing.T) {
		t.Parallel()
		missedRotation(t, api, kubelet)
	})
	t.Run("PodLogs objects select the containers", func(t *testing.T) {
		t.Parallel()
		podLogsObjects(t, api, kubelet)
	})
}

// Files are rotated while the kubelet is still sending older lines. It then stays on the old file
// and sends no new lines. Each line must still arrive once.
func missedRotation(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet) {
	s := newPodLogSetupAt(t, api.With(t), kubelet, "rotated", 3, "a")
	write := func(n int) {
		for i, p := range s.pods {
			for range n {
				p.Write("stdout", "n=%d", s.written[i])
				s.written[i]++
			}
		}
	}
	write(20_000)
	s.start("a")
	s.waitUntil(20*time.Second, "the first lines arrive", func() bool { return len(s.receiver.Lines()) > 0 })
	early := len(s.receiver.Lines())
	for _, p := range s.pods {
		p.Rotate()
	}
	write(10)
	s.checkLines(0)
	t.Logf("%d lines had arrived when the files were rotated", early)
}

// A container crashes again and again. Each of its lines arrives once.
func crashLoop(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet) {
	s := newPodLogSetupAt(t, api.With(t), kubelet, "loop", 1, "a")
	s.start("a")
	requests, began := api.CountPodGets(), time.Now()
	write := func() {
		s.written[0]++
		s.pods[0].Write("stdout", "n=%d", s.written[0]-1)
	}
	for pause := 10 * time.Second; time.Since(began) < pickDuration(40*time.Second, 10*time.Minute); pause = min(2*pause, 5*time.Minute) { // as kubelets do
		write()
		s.wait(100 * time.Millisecond)
		write()
		s.pods[0].Crash()
		s.wait(pause)
		s.pods[0].Restart()
	}
	requests = api.CountPodGets() - requests
	took := time.Since(began)
	s.checkLines(0)
	t.Logf("%d requests in %s", requests, took.Round(time.Second))
	if requests > int(took.Seconds()) {
		t.Errorf("%d requests in %s; want one a second at most", requests, took)
	}
}
