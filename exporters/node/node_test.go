package node

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

var discardLog = slog.New(slog.NewTextHandler(io.Discard, nil))

// gatherFamilies returns the metrics of n by name.
func gatherFamilies(t *testing.T, n *Node, timeout time.Duration) map[string]*dto.MetricFamily {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(n.Within(timeout))
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]*dto.MetricFamily{}
	for _, f := range families {
		out[f.GetName()] = f
	}
	return out
}

func newTestNode(t *testing.T, s Settings) *Node {
	t.Helper()
	n, err := New(s, discardLog)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Two nodes keep different settings for the same collector, regardless of the order in which they
// are created and scraped.
func TestEachNodeHasItsOwnSettings(t *testing.T) {
	testenv.RequireLinux(t, "the collectors of node_exporter")
	newNode := func(exclude, guest string) *Node {
		return newTestNode(t, Settings{Collectors: []string{"netdev", "cpu"}, Flags: map[string][]string{
			"collector.netdev.device-exclude": {exclude}, "collector.netdev.netlink": {"false"}, "collector.cpu.guest": {guest},
		}})
	}
	all, noLoopback := newNode("", "true"), newNode("^lo$", "false")
	f := func(n *Node, loopback, guest bool) {
		t.Helper()
		got := gatherFamilies(t, n, time.Minute)
		hasLoopback := slices.ContainsFunc(got["node_network_receive_bytes_total"].GetMetric(), func(m *dto.Metric) bool {
			return m.GetLabel()[0].GetValue() == "lo"
		})
		if hasLoopback != loopback || (got["node_cpu_guest_seconds_total"] != nil) != guest {
			t.Errorf("loopback %t, guest %t; want %t, %t", hasLoopback, !guest, loopback, guest)
		}
	}
	for range 3 {
		f(all, true, true)
		f(noLoopback, false, false)
	}
}

// A repeatable flag does not keep the values of another node.
func TestRepeatedFlagsDoNotAccumulate(t *testing.T) {
	testenv.RequireLinux(t, "the collectors of node_exporter")
	newNode := func(names ...string) *Node {
		return newTestNode(t, Settings{Collectors: []string{"sysctl"}, Flags: map[string][]string{"collector.sysctl.include": names}})
	}
	newNode("kernel.threads-max")
	if got := gatherFamilies(t, newNode("kernel.pid_max"), time.Minute); got["node_sysctl_kernel_threads_max"] != nil || got["node_sysctl_kernel_pid_max"] == nil {
		t.Errorf("got %v", got)
	}
}

func TestWrongSettingNamesItsCollector(t *testing.T) {
	testenv.RequireLinux(t, "the collectors of node_exporter")
	_, err := New(Settings{Collectors: []string{"netdev"}, Flags: map[string][]string{
		"collector.netdev.device-exclude": {"a"}, "collector.netdev.device-include": {"b"},
	}}, discardLog)
	if err == nil || !strings.Contains(err.Error(), "collector netdev") {
		t.Errorf("got %v", err)
	}
}

type collectorFunc func(chan<- prometheus.Metric) error

func (f collectorFunc) Update(ch chan<- prometheus.Metric) error { return f(ch) }

// After the timeout, only the metrics of the hung collector are missing. Its late results are
// dropped, and the number of its calls is limited.
func TestHungCollectorDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, calls := make(chan struct{}), atomic.Int32{}
		metric := prometheus.MustNewConstMetric(prometheus.NewDesc("x", "x", nil, nil), prometheus.GaugeValue, 1)
		n := &Node{log: discardLog, collectors: []*namedCollector{
			{name: "good", Collector: collectorFunc(func(ch chan<- prometheus.Metric) error { ch <- metric; return nil })},
			{name: "hung", Collector: collectorFunc(func(ch chan<- prometheus.Metric) error { calls.Add(1); <-release; ch <- metric; return nil })},
			{name: "fails", Collector: collectorFunc(func(chan<- prometheus.Metric) error { return errors.New("no") })},
		}}
		for range 5 {
			started := time.Now()
			got := gatherFamilies(t, n, 8*time.Second)
			success := map[string]float64{}
			for _, m := range got["node_scrape_collector_success"].GetMetric() {
				success[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
			if got["x"] == nil || len(success) != 3 || success["good"] != 1 || success["hung"]+success["fails"] != 0 || time.Since(started) > 8*time.Second {
				t.Errorf("after %s: %v", time.Since(started), got)
			}
		}
		if n := calls.Load(); n != maxInFlightCollections {
			t.Errorf("called %d times; want %d", n, maxInFlightCollections)
		}
		close(release)
		synctest.Wait()
		if n.collectors[1].running.Load() != 0 {
			t.Error("still counted as running")
		}
	})
}
