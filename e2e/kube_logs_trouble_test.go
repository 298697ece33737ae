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

	"github.com/divvy-collector/divvy/internal/kubetest"
)

var longTrouble = flag.Bool("long-trouble", false, "in TestKubernetesLogs…, the API server is away for 60 s, a balancer cuts every 20 s, a label changes every 10 s and a container crashes for 10 minutes")

// times returns the first of two, or the second with -long-trouble.
func times(short, long time.Duration) time.Duration {
	if *longTrouble {
		return long
	}
	return short
}

// A balancer passes connections on to an API server, and cuts all of them now and then.
type balancer struct {
	net.Listener
	to   string
	gate sync.RWMutex // responses are held back while a test has locked it

	mu   sync.Mutex
	open map[net.Conn]bool
	cuts int
}

// balance starts a balancer that ends with the test.
func balance(t *testing.T, to string, every time.Duration) *balancer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &balancer{Listener: l, to: to, open: map[net.Conn]bool{}}
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for {
			c, err := b.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { b.pass(c) })
		}
	})
	wg.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				b.cut()
			case <-done:
				return
			}
		}
	})
	t.Cleanup(func() {
		close(done)
		l.Close()
		b.cut()
		wg.Wait()
	})
	return b
}

// pass copies both ways until one side has ended.
func (b *balancer) pass(c net.Conn) {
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

// route makes a node reach the API server at url through the balancer.
func (b *balancer) route(d *divvy, url string) {
	d.w.t.Helper()
	last := len(d.env) - 1
	d.env[last] = "KUBECONFIG=" + b.behind(d.w.t, strings.TrimPrefix(d.env[last], "KUBECONFIG="), url)
}

// cut ends all connections.
func (b *balancer) cut() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) > 0 {
		b.cuts++
	}
	for c := range b.open {
		c.Close()
	}
}

// behind returns a copy of a kubeconfig file that leads to the balancer.
func (b *balancer) behind(t *testing.T, kubeconfig, url string) string {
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

// A balancer cuts all answers again and again, pods get other labels all the time, and the API
// server is away for a while: each line arrives once.
func TestKubernetesLogsSurviveCutsAndOutages(t *testing.T) {
	t.Parallel()
	s := newScribe(t, 10, "a", "b")
	b := balance(t, strings.TrimPrefix(s.api.URL(), "https://"), times(3*time.Second, 20*time.Second))
	for _, name := range []string{"a", "b"} {
		d := s.node(name)
		b.route(d, s.api.URL())
		d.configure(strings.Replace(fmt.Sprintf(podLogs, s.space, s.host), "discovery.relabel \"pods\" {", `discovery.relabel "pods" {
  rule {
    source_labels = ["__meta_kubernetes_pod_annotation_note"]
    target_label  = "note"
  }
`, 1))
	}
	stop := s.write()
	s.start("a", "b")
	notes := 0
	change := func(long time.Duration) {
		every := times(2*time.Second, 10*time.Second)
		for end := time.Now().Add(long); time.Now().Before(end); s.wait(every) {
			notes++
			s.api.Each(len(s.pods), func(i int) error {
				patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"note":"%d"}}}`, notes)
				_, err := s.api.Client().CoreV1().Pods(s.space).Patch(t.Context(), fmt.Sprintf("p%04d", i), types.MergePatchType, patch, metav1.PatchOptions{})
				return err
			})
		}
	}
	change(times(15*time.Second, time.Minute))
	s.api.Stop()
	s.wait(times(10*time.Second, time.Minute))
	s.api.Restart()
	change(times(10*time.Second, time.Minute))
	stop()
	s.verdict(0)
	labels := map[string]bool{}
	for _, l := range s.receiver.Lines() {
		labels[l.Labels] = true
	}
	t.Logf("%d cuts, %d changes of labels, %d streams", b.cuts, notes, len(labels))
	if b.cuts < 3 || len(labels) < 2*len(s.pods) {
		t.Error("that was too little trouble")
	}
}

// What reads the logs of one namespace, with a kubelet of its own.
func TestKubernetesContainers(t *testing.T) {
	t.Parallel()
	api := kubetest.Start(t)
	grantRights(t, api)
	kubelet := api.StartKubelet("n1")
	t.Run("a crash loop costs less than a request a second", func(t *testing.T) { crashLoop(t, api, kubelet) })
	t.Run("a kubelet misses a rotation", func(t *testing.T) {
		t.Parallel()
		missedRotation(t, api, kubelet)
	})
	t.Run("PodLogs objects choose what is read", func(t *testing.T) {
		t.Parallel()
		podLogsObjects(t, api, kubelet)
	})
}

// Files are rotated while the kubelet still sends older lines. It stays in the old file then,
// and says nothing more. Each line arrives once.
func missedRotation(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet) {
	s := newScribeAt(t, api.With(t), kubelet, "rotated", 3, "a")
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
	s.until(20*time.Second, "the first lines arrive", func() bool { return len(s.receiver.Lines()) > 0 })
	early := len(s.receiver.Lines())
	for _, p := range s.pods {
		p.Rotate()
	}
	write(10)
	s.verdict(0)
	t.Logf("%d lines had arrived when the files were rotated", early)
}

// A container crashes again and again. Each of its lines arrives once.
func crashLoop(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet) {
	s := newScribeAt(t, api.With(t), kubelet, "loop", 1, "a")
	s.start("a")
	asked, began := api.Got(), time.Now()
	write := func() {
		s.written[0]++
		s.pods[0].Write("stdout", "n=%d", s.written[0]-1)
	}
	for pause := 10 * time.Second; time.Since(began) < times(40*time.Second, 10*time.Minute); pause = min(2*pause, 5*time.Minute) { // as kubelets do
		write()
		s.wait(100 * time.Millisecond)
		write()
		s.pods[0].Crash()
		s.wait(pause)
		s.pods[0].Restart()
	}
	asked = api.Got() - asked
	took := time.Since(began)
	s.verdict(0)
	t.Logf("%d requests in %s", asked, took.Round(time.Second))
	if asked > int(took.Seconds()) {
		t.Errorf("%d requests in %s; want one a second at most", asked, took)
	}
}
