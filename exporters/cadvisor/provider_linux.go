package cadvisor

import (
	"cmp"
	"maps"
	"sync/atomic"
	"unicode/utf8"

	v1 "github.com/google/cadvisor/info/v1"
	v2 "github.com/google/cadvisor/info/v2"
	"github.com/google/cadvisor/lib/manager"
	"k8s.io/klog/v2"
)

// A provider supplies the Prometheus collectors with the data of the latest manager.
type provider struct {
	current atomic.Pointer[manager.Manager]
}

func (p *provider) load() manager.Manager { return *p.current.Load() }

func (p *provider) GetVersionInfo() (*v1.VersionInfo, error) { return p.load().GetVersionInfo() }
func (p *provider) GetMachineInfo() (*v1.MachineInfo, error) { return p.load().GetMachineInfo() }

// GetRequestedContainersInfo omits containers that cannot be read or named in a label. After an
// error the collector would export no container at all.
func (p *provider) GetRequestedContainersInfo(name string, options v2.RequestOptions) (map[string]*v1.ContainerInfo, error) {
	all, err := p.load().GetRequestedContainersInfo(name, options)
	maps.DeleteFunc(all, func(name string, c *v1.ContainerInfo) bool { return c == nil || !utf8.ValidString(name) })

	kernelKills.forgetRemoved(p.load())
	for name, c := range all {
		keepReleasedValues(c, kernelKills.load(name))
	}

	if err != nil && len(all) > 0 {
		klog.Warningf("cannot read some containers: %v", err)
		return all, nil
	}
	return all, err
}

// keepReleasedValues gives metrics the values that users' alerts know from divvy's released builds.
// container_start_time_seconds is the time of creation, and container_health_state is 0, not -1,
// without a health check. A cgroup without a known process has 0 sockets instead of no series.
func keepReleasedValues(c *v1.ContainerInfo, oomKills uint64) {
	c.Spec.StartTime = c.Spec.CreationTime

	for i, cached := range c.Stats {
		stats := *cached
		stats.Health.Status = cmp.Or(stats.Health.Status, "none")
		stats.Network = cmp.Or(stats.Network, &noNetwork)
		stats.OOMEvents = oomKills
		c.Stats[i] = &stats
	}
}

var noNetwork v1.NetworkStats
