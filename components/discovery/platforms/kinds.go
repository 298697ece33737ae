// Package platforms has the discovery.* components for Kubernetes, Docker, clouds and registries,
// whose clients divvy-slim does not link.
package platforms

import (
	"github.com/divvy-collector/divvy/components/discovery"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Kinds returns the discovery component types, sorted by name.
func Kinds() []component.Kind {
	return []component.Kind{
		newRegistryKind[AWS]("discovery.aws"),
		newRegistryKind[Azure]("discovery.azure"),
		newRegistryKind[Consul]("discovery.consul"),
		newRegistryKind[ConsulAgent]("discovery.consulagent"),
		discovery.Deduplicate(),
		newRegistryKind[DigitalOcean]("discovery.digitalocean"),
		discovery.DNS(),
		discovery.NewTargetsKind("discovery.docker", newDiscoveryDocker),
		newRegistryKind[Swarm]("discovery.dockerswarm"),
		newRegistryKind[EC2]("discovery.ec2"),
		newRegistryKind[Eureka]("discovery.eureka"),
		discovery.File(),
		newRegistryKind[GCE]("discovery.gce"),
		newRegistryKind[Hetzner]("discovery.hetzner"),
		discovery.HTTP(),
		newRegistryKind[IONOS]("discovery.ionos"),
		discovery.NewTargetsKind("discovery.kubelet", discovery.NewFinder(kubeletSDArguments.buildConfig)),
		newKubernetesKind(),
		newRegistryKind[Kuma]("discovery.kuma"),
		newRegistryKind[Lightsail]("discovery.lightsail"),
		newRegistryKind[Linode]("discovery.linode"),
		newRegistryKind[Marathon]("discovery.marathon"),
		newRegistryKind[Nerve]("discovery.nerve"),
		newRegistryKind[Nomad]("discovery.nomad"),
		newRegistryKind[OpenStack]("discovery.openstack").WatchCredentials(),
		newRegistryKind[OVHCloud]("discovery.ovhcloud"),
		newRegistryKind[Process]("discovery.process"),
		newRegistryKind[PuppetDB]("discovery.puppetdb"),
		discovery.Relabel(),
		newRegistryKind[Scaleway]("discovery.scaleway"),
		newRegistryKind[Serverset]("discovery.serverset"),
		newRegistryKind[Triton]("discovery.triton").WatchCredentials(),
		newRegistryKind[Uyuni]("discovery.uyuni"),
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

// newRegistryKind returns a component type whose arguments are declared in package platforms.
func newRegistryKind[A Arguments](name string) component.Kind {
	return discovery.NewTargetsKind(name, discovery.NewFinder(Source[A]))
}
