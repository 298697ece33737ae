package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

var logPods = flag.Int("log-pods", 30, "how many pods write logs in TestKubernetesLogs…")

// A podLogSetup has pods that write numbered lines, nodes that read them through a real API server,
// and a receiver that counts them.
type podLogSetup struct {
	*cluster
	api       *kubetest.Server
	kubelet   *kubetest.Kubelet
	receiver  *loki.Loki
	namespace string
	pods      []*kubetest.Writer

	mu      sync.Mutex
	written []int // lines, by pod
}

// newPodLogSetup prepares that many pods and nodes. The nodes do not run yet.
func newPodLogSetup(t *testing.T, pods int, nodes ...string) *podLogSetup {
	t.Helper()
	api := kubetest.Start(t)
	grantPermissions(t, api)
	return newPodLogSetupAt(t, api, api.StartKubelet("n1"), "logs", pods, nodes...)
}

// newPodLogSetupAt is newPodLogSetup in one namespace of a shared API server.
func newPodLogSetupAt(t *testing.T, api *kubetest.Server, kubelet *kubetest.Kubelet, namespace string, pods int, nodes ...string) *podLogSetup {
	t.Helper()
	s := &podLogSetup{
		cluster: newCluster(t, len(nodes)), api: api, kubelet: kubelet,
		receiver: loki.New(loki.Config{}), namespace: namespace, written: make([]int, pods), pods: make([]*kubetest.Writer, pods),
	}
	sink := s.serve(s.host+":23100", s.receiver)
	t.Cleanup(func() { sink.Close() })
	api.AddNamespace(s.namespace, nil)
	api.Each(pods, func(i int) error {
		s.pods[i] = s.kubelet.Run(kubetest.Pod{Namespace: s.namespace, Name: fmt.Sprintf("p%04d", i), Labels: map[string]string{"app": "web"}})
		return nil
	})
	kubeconfig := api.Kubeconfig(api.Token("divvy", "divvy"))
	for _, name := range nodes {
		d := s.node(name)
		d.env = append(d.env, "KUBECONFIG="+kubeconfig)
		d.configure(fmt.Sprintf(podLogsConfig, s.namespace, s.host))
	}
	return s
}

const podLogsConfig = `
discovery.kubernetes "pods" {
  role            = "pod"
  kubeconfig_file = sys.env("KUBECONFIG")
  namespaces {
    names = [%q]
  }
}

discovery.relabel "pods" {
  targets = discovery.kubernetes.pods.targets
  rule {
    source_labels = ["__meta_kubernetes_pod_name"]
    target_label  = "pod"
  }
}

loki.source.kubernetes "pods" {
  targets    = discovery.relabel.pods.output
  forward_to = [loki.write.out.receiver]
  client {
    kubeconfig_file = sys.env("KUBECONFIG")
  }
  clustering {
    enabled = true
  }
}

loki.write "out" {
  endpoint {
    url                = "http://%s:23100/loki/api/v1/push"
    max_backoff_period = "1s"
  }
}
`

// startWriting has every pod write a few lines a second until the returned function is called.
func (s *podLogSetup) startWriting() (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		rnd := rand.New(rand.NewPCG(1, 1))
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
			}
			for i, p := range s.pods {
				if rnd.IntN(4) == 0 {
					s.mu.Lock()
					n := s.written[i]
					s.written[i]++
					s.mu.Unlock()
					late := time.Duration(rnd.IntN(2)) * time.Duration(rnd.IntN(1000)) * time.Millisecond
					p.WriteAt(time.Now().Add(-late), []string{"stdout", "stderr"}[rnd.IntN(2)], "n=%d", n)
				}
			}
		}
	})
	return func() { close(done); wg.Wait() }
}

// countWritten returns how many lines were written.
func (s *podLogSetup) countWritten() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.written {
		n += k
	}
	return n
}

// checkLines waits for all written lines. It fails the test if a line is missing or more than
// maxDuplicates arrived twice.
func (s *podLogSetup) checkLines(maxDuplicates int) {
	s.t.Helper()
	want := s.countWritten()
	for end := time.Now().Add(60 * time.Second); len(s.receiver.Lines()) < want && time.Now().Before(end); {
		s.wait(200 * time.Millisecond)
	}
	s.wait(3 * time.Second) // for duplicates
	got := map[string][]int{}
	for _, l := range s.receiver.Lines() {
		n, err := strconv.Atoi(strings.TrimPrefix(l.Text, "n="))
		if err != nil {
			s.t.Errorf("line %q", l.Text)
		}
		got[l.Labels] = append(got[l.Labels], n)
	}
	lines, duplicates := 0, s.receiver.Duplicates()
	for labels, list := range got {
		slices.Sort(list)
		once := slices.Compact(slices.Clone(list))
		lines += len(once)
		if len(once) < len(list) {
			s.t.Errorf("%s: %d lines arrived twice with another time", labels, len(list)-len(once))
		}
	}
	s.t.Logf("%d lines written, %d lost, %d doubled", want, want-lines, duplicates)
	if lines != want || duplicates > maxDuplicates {
		s.t.Errorf("%d of %d lines are missing, and %d came twice; want none and at most %d", want-lines, want, duplicates, maxDuplicates)
	}
}

// Nodes join, leave and are restarted one after the other: each line arrives once.
func TestKubernetesLogsMoveWithoutLossOrDuplicates(t *testing.T) {
	t.Parallel()
	s := newPodLogSetup(t, *logPods, "a", "b", "c", "d")
	stop := s.startWriting()
	s.start("a", "b", "c")
	s.wait(3 * time.Second)
	s.start("a", "b", "c", "d")
	s.wait(2 * time.Second)
	s.node("b").stop()
	s.wait(2 * time.Second)
	for _, name := range []string{"a", "c", "d"} {
		s.node(name).signal(syscall.SIGTERM)
		if code := s.node(name).awaitExit(30 * time.Second); code != 0 {
			t.Errorf("%s exited with code %d", name, code)
		}
		s.node(name).start()
	}
	s.waitUntil(2*leadTime, "all nodes take part", func() bool { return s.hasConverged("a", "c", "d") })
	stop()
	s.checkLines(0)
}

// Nodes of a release are upgraded one by one and rolled back, so logs are handed over
// in both directions: each line arrives once.
func TestKubernetesLogsSurviveUpgradeAndRollback(t *testing.T) {
	forEachRelease(t, oldestPeer, upgradePodLogReaders)
}

func upgradePodLogReaders(t *testing.T, old release) {
	names := []string{"a", "b"}
	s := newPodLogSetup(t, *logPods, names...)
	for _, name := range names {
		s.node(name).program = old.program
	}
	stop := s.startWriting()
	s.start(names...)
	for _, program := range []string{"", old.program} {
		for _, name := range names {
			s.node(name).stop()
			s.node(name).program = program
			s.node(name).start()
			s.waitUntil(2*leadTime, "all nodes take part", func() bool { return s.hasConverged(names...) })
		}
	}
	stop()
	s.checkLines(0)
}

// A kill loses no line. It duplicates only the lines read since the positions were last replicated.
func TestKubernetesLogsSurviveKills(t *testing.T) {
	t.Parallel()
	s := newPodLogSetup(t, *logPods, "a", "b", "c")
	stop := s.startWriting()
	s.start("a", "b", "c")
	s.wait(10 * time.Second)
	s.node("b").kill()
	s.wait(10 * time.Second)
	rate := s.countWritten() / 20
	stop()
	s.checkLines(10 * rate / 3)
}
