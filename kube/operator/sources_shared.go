package operator

import (
	"cmp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/discovery/sdguard"
	"github.com/divvy-collector/divvy/kube/targets"
)

// With shared discovery, one targetSource has the pods of all namespaces, because a watch for each
// namespace and host would be too many. Each job ignores the groups of other namespaces.

// sharingConfig has the arguments of sourcePool.ShareDiscovery.
type sharingConfig struct {
	api  *rest.Config
	node *owner.HostWatcher
}

// ShareDiscovery makes the Sources of pods watch only the hosts that a node needs. It must be called
// before Want.
func (p *sourcePool) ShareDiscovery(api *rest.Config, node *owner.HostWatcher) {
	p.sharing = &sharingConfig{api, node}
}

// acquirePartialLocked returns the targetSource of the pods of k with shared discovery. The caller must
// hold mu.
func (p *sourcePool) acquirePartialLocked(k *kubernetes.SDConfig) ([]*targetSource, error) {
	key := "partial " + targets.NewScope(k, "").ID()
	if s := p.sources[key]; s != nil {
		s.users++
		return []*targetSource{s}, nil
	}

	s := &targetSource{key: key, sharing: cell.New(owner.SharingStatus{})}
	cfg := targets.PodConfig{
		SDConfig: &kubernetes.SDConfig{Role: k.Role, Selectors: k.Selectors, AttachMetadata: k.AttachMetadata},
		Sharing:  &targets.Sharing{Node: p.sharing.node, Report: s.sharing.Set},
	}
	d, err := cfg.Open(p.sharing.api, p.metrics.events, prometheus.NewCounter(prometheus.CounterOpts{}))
	if err != nil {
		return nil, err
	}

	s.discoverer = sdguard.Detach(d)
	return []*targetSource{p.startLocked(s)}, nil
}

// SharingStatus returns the merged states of the Sources with shared discovery.
func (p *sourcePool) SharingStatus() (all owner.SharingStatus) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, s := range p.sources {
		if s.isPartial() {
			one := s.sharing.Load()
			all.Err = cmp.Or(all.Err, one.Err)
			all.IsUnfit = all.IsUnfit || one.IsUnfit
			all.Unlisted = append(all.Unlisted, one.Unlisted...)
		}
	}

	all.Unlisted = slices.Compact(slices.Sorted(slices.Values(all.Unlisted)))
	return all
}

func (s *targetSource) isPartial() bool { return s.sharing != nil }

// NewFilter returns a function that reports whether a group of s belongs to a job. configs are the
// configurations that the job passed to Want.
func (s *targetSource) NewFilter(configs sd.Configs) func(group string) bool {
	var namespaces []string
	for _, c := range configs {
		if k, ok := c.(*kubernetes.SDConfig); ok && s.isPartial() {
			namespaces = append(namespaces, k.NamespaceDiscovery.Names...)
		}
	}

	return func(group string) bool {
		namespace, _, _ := strings.Cut(strings.TrimPrefix(group, "pod/"), "/")
		return len(namespaces) == 0 || slices.Contains(namespaces, namespace) || slices.Contains(namespaces, "")
	}
}
