package cadvisor

import (
	"strings"
	"testing"
	"time"

	v1 "github.com/google/cadvisor/info/v1"
	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/lib/container"
	"github.com/google/cadvisor/lib/manager"
	"github.com/google/cadvisor/lib/metrics"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"
	"k8s.io/utils/clock"
)

// A restartedContainer is a manager with one such container, which has no health check.
type restartedContainer struct{ manager.Manager }

func (restartedContainer) GetVersionInfo() (*v1.VersionInfo, error) { return &v1.VersionInfo{}, nil }

func (restartedContainer) Exists(name string) bool { return name == "/web" }

func (restartedContainer) GetRequestedContainersInfo(string, v2.RequestOptions) (map[string]*v1.ContainerInfo, error) {
	c := &v1.ContainerInfo{Stats: []*v1.ContainerStats{{}}}
	c.Name = "/web"
	c.Spec.CreationTime = time.Unix(100, 0)
	c.Spec.StartTime = time.Unix(200, 0)
	return map[string]*v1.ContainerInfo{c.Name: c}, nil
}

// checkMetrics checks that the metrics of a restartedContainer have the given lines.
func checkMetrics(t *testing.T, lines ...string) {
	t.Helper()
	var p provider
	p.current.Store(new(manager.Manager(restartedContainer{})))
	collector := metrics.NewPrometheusCollector(&p, nil, container.AllMetrics, clock.RealClock{}, v2.RequestOptions{})

	for _, want := range lines {
		name, _, _ := strings.Cut(want, "{")
		if page, err := testutil.CollectAndFormat(collector, expfmt.TypeTextPlain, name); !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %s: %v\n%s", want, err, page)
		}
	}
}

func TestMetricsKeepTheirReleasedValues(t *testing.T) {
	checkMetrics(t, `container_start_time_seconds{id="/web"} 100`, `container_health_state{id="/web"} 0`,
		`container_network_tcp_usage_total{id="/web",tcp_state="listen"} 0`)
}

func TestOOMKillsAreCountedWhileTheirCgroupExists(t *testing.T) {
	t.Cleanup(func() { kernelKills.forgetRemoved(partialResult{}) })
	for _, cgroup := range []string{"/web", "/removed", "/web"} {
		kernelKills.add(cgroup)
	}

	checkMetrics(t, `container_oom_events_total{id="/web"} 2`)
	if n := kernelKills.load("/removed"); n != 0 {
		t.Errorf("a removed cgroup keeps its count %d", n)
	}
}
