// Package platforms has the discovery.* components for Kubernetes, Docker, clouds and registries,
// whose clients divvy-slim does not link.
package platforms

import (
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/components/discovery/platforms/finders"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Kinds returns the discovery component types, sorted by name.
func Kinds() []component.Kind {
	return []component.Kind{
		newRegistryKind[finders.AWS]("discovery.aws"),
		newRegistryKind[finders.Azure]("discovery.azure"),
		newRegistryKind[finders.Consul]("discovery.consul"),
		newRegistryKind[finders.ConsulAgent]("discovery.consulagent"),
		discovery.Deduplicate(),
		newRegistryKind[finders.DigitalOcean]("discovery.digitalocean"),
		discovery.DNS(),
		discovery.NewTargetsKind("discovery.docker", newDiscoveryDocker),
		newRegistryKind[finders.Swarm]("discovery.dockerswarm"),
		newRegistryKind[finders.EC2]("discovery.ec2"),
		newRegistryKind[finders.Eureka]("discovery.eureka"),
		discovery.File(),
		newRegistryKind[finders.GCE]("discovery.gce"),
		newRegistryKind[finders.Hetzner]("discovery.hetzner"),
		discovery.HTTP(),
		newRegistryKind[finders.IONOS]("discovery.ionos"),
		discovery.NewTargetsKind("discovery.kubelet", discovery.NewFinder(kubeletSDArguments.buildConfig)),
		newKubernetesKind(),
		newRegistryKind[finders.Kuma]("discovery.kuma"),
		newRegistryKind[finders.Lightsail]("discovery.lightsail"),
		newRegistryKind[finders.Linode]("discovery.linode"),
		newRegistryKind[finders.Marathon]("discovery.marathon"),
		newRegistryKind[finders.Nerve]("discovery.nerve"),
		newRegistryKind[finders.Nomad]("discovery.nomad"),
		newRegistryKind[finders.OpenStack]("discovery.openstack").WatchCredentials(),
		newRegistryKind[finders.OVHCloud]("discovery.ovhcloud"),
		newRegistryKind[finders.Process]("discovery.process"),
		newRegistryKind[finders.PuppetDB]("discovery.puppetdb"),
		discovery.Relabel(),
		newRegistryKind[finders.Scaleway]("discovery.scaleway"),
		newRegistryKind[finders.Serverset]("discovery.serverset"),
		newRegistryKind[finders.Triton]("discovery.triton").WatchCredentials(),
		newRegistryKind[finders.Uyuni]("discovery.uyuni"),
	}
}

// newKubernetesKind returns discovery.kubernetes. Some roles use the client of Prometheus, which reads
// a kubeconfig file once.
func newKubernetesKind() component.Kind {
	k := discovery.NewTargetsKind("discovery.kubernetes", newDiscoveryKubernetes)
	k.CachesCredentials = func(args any) bool {
		a := args.(kubernetesSDArguments)
		usesPrometheusClient := a.Role == "node" || a.Role == "service" || a.Role == "ingress"
		return usesPrometheusClient && a.Client.KubeConfig != ""
	}
	return k
}

// newRegistryKind returns a component type whose arguments are declared in package finders.
func newRegistryKind[A finders.Arguments](name string) component.Kind {
	return discovery.NewTargetsKind(name, discovery.NewFinder(finders.Source[A]))
}
