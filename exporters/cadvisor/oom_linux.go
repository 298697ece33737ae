package cadvisor

import (
	"maps"
	"sync"

	"github.com/google/cadvisor/lib/manager"
	"github.com/google/cadvisor/utils/oomparser"
	"k8s.io/klog/v2"

	"github.com/divvy-collector/divvy/base/supervise"
)

// oomKills counts the processes that the kernel has killed for lack of memory. cAdvisor's manager
// does not, so container_oom_events_total would always be 0.
type oomKills struct {
	mu       sync.Mutex
	byCgroup map[string]uint64
}

// kernelKills has the kills in the kernel log.
var kernelKills = oomKills{byCgroup: map[string]uint64{}}

// followKernelLog starts to fill kernelKills. The process has one reader, since it cannot be stopped.
var followKernelLog = sync.OnceFunc(func() {
	parser, err := oomparser.New()
	if err != nil {
		klog.Warningf("container_oom_events_total stays 0: cannot read the kernel log: %v", err)
		return
	}

	var reader supervise.Parallel // not waited for, since it never ends
	reader.Go(func() { countKills(parser) })
})

func countKills(parser *oomparser.OomParser) {
	for kill := range supervise.Iterate(parser.StreamOoms) {
		kernelKills.add(kill.ContainerName)
	}
}

func (k *oomKills) add(cgroup string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.byCgroup[cgroup]++
}

func (k *oomKills) load(cgroup string) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.byCgroup[cgroup]
}

// forgetRemoved drops the counts of the cgroups that m does not know.
func (k *oomKills) forgetRemoved(m manager.Manager) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.byCgroup, func(cgroup string, _ uint64) bool { return !m.Exists(cgroup) })
}
