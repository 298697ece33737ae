package standard

import (
	"github.com/divvy-collector/divvy/cluster/lookup"
	kubelookup "github.com/divvy-collector/divvy/cluster/lookup/providers"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/topology"
)

func newZoneWatcher(cfg build.ZoneConfig) build.ZoneWatcher {
	return topology.New(topology.Config{
		Node:     cfg.Node,
		Location: cfg.Location,
		Locality: cfg.Locality,
		HostName: cfg.HostName,
		FindAPI:  func() (kube.Config, bool) { return findKubernetes(cfg) },
		Log:      cfg.Log,
	})
}

// findKubernetes returns the API server that has the hosts of the targets. That is the server of
// this pod, unless all Kubernetes components use other ones; then it is that of the first.
func findKubernetes(cfg build.ZoneConfig) (api kube.Config, ok bool) {
	for _, client := range cfg.Pipeline.ComponentsAs[interface{ KubernetesAPI() kube.Config }]() {
		next := client.KubernetesAPI()
		if next.File == "" && next.Server == "" {
			return kube.Config{}, true
		}
		if !ok {
			api = next
			ok = true
		}
	}
	return api, ok || cfg.IsInPod
}

// peerProviders returns the providers of --cluster.discover-peers that package lookup lacks.
func peerProviders() map[string]lookup.Provider {
	providers := kubelookup.Clouds()
	providers[kubelookup.KubernetesName] = kubelookup.Kubernetes()
	return providers
}
