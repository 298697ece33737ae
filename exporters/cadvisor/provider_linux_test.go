package cadvisor

import (
	"strings"
	"testing"
	"time"

	v1 "github.com/google/cadvisor/info/v1"
	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/manager"
	"github.com/google/cadvisor/metrics"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/expfmt"
	"k8s.io/utils/clock"
)

// A restartedContainer is a manager with one such container, which has no health check.
type restartedContainer struct{ manager.Manager }

func (restartedContainer) GetVersionInfo() (*v1.VersionInfo, error) { return &v1.VersionInfo{}, nil }

func (restartedContainer) GetRequestedContainersInfo(string, v2.RequestOptions) (map[string]*v1.ContainerInfo, error) {
	c := &v1.ContainerInfo{Stats: []*v1.ContainerStats{{}}}
	c.Name = "/web"
	c.Spec.CreationTime = time.Unix(100, 0)
	c.Spec.StartTime = time.Unix(200, 0)
	return map[string]*v1.ContainerInfo{c.Name: c}, nil
}

func TestStartTimeAndHealthKeepTheirReleasedValues(t *testing.T) {
	var p provider
	p.current.Store(new(manager.Manager(restartedContainer{})))
	collector := metrics.NewPrometheusCollector(&p, nil, nil, clock.RealClock{}, v2.RequestOptions{})

	page, err := testutil.CollectAndFormat(collector, expfmt.TypeTextPlain, "container_start_time_seconds", "container_health_state")
	for _, want := range []string{`container_start_time_seconds{id="/web"} 100`, `container_health_state{id="/web"} 0`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %s: %v\n%s", want, err, page)
		}
	}
}
