//go:build !demo

package main

import (
	kubelookup "github.com/divvy-collector/divvy/fleet/lookup/kube"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/fleet/lookup"
	"github.com/divvy-collector/divvy/internal/fleet/lookup/clouds"
	"github.com/divvy-collector/divvy/internal/kube/endpoints"
	"github.com/divvy-collector/divvy/internal/kube/topology"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/pipeline"
)

// A zoneWatcher finds the zones of the Kubernetes nodes.
type zoneWatcher = topology.Watcher

// newTopology returns the watcher of zones, or nil without a cluster.
func (m *clusterMember) newTopology() *zoneWatcher {
	if m.node == nil {
		return nil
	}

	node := &m.cfg.Node
	return topology.New(topology.Config{
		Node:     m.node,
		Location: owner.Location{Zone: node.Zone, Host: node.Host},
		Locality: node.Locality,
		HostName: hostName(),
		FindAPI:  m.inventory.findKubernetes,
		Log:      m.log,
	})
}

// findKubernetes returns the API server that has the hosts of the targets. That is the server of
// this pod, unless all Kubernetes components use other ones; then it is that of the first.
func (inv *inventory) findKubernetes() (api kube.Config, ok bool) {
	for _, client := range pipeline.ComponentsAs[interface{ KubernetesAPI() kube.Config }](inv.pipeline) {
		next := client.KubernetesAPI()
		if next.File == "" && next.Server == "" {
			return kube.Config{}, true
		}
		if !ok {
			api = next
			ok = true
		}
	}
	return api, ok || isInPod()
}

// peerProviders returns the providers of --cluster.discover-peers that package lookup lacks.
func peerProviders() map[string]lookup.Provider {
	providers := clouds.Providers()
	providers[kubelookup.Name] = kubelookup.Provider()
	return providers
}

// useEndpoints lets a lookup in a pod correct the DNS with the endpoints of Services.
func useEndpoints(peers *lookup.Config) {
	if isInPod() {
		peers.Endpoints = endpoints.List
	}
}
