// Package components is the registry of all component types. Its subdirectories hold the adapters
// between the pipeline and the engines.
//
// An adapter has three parts: the arguments and exports as structs with alloy tags, with their
// defaults and validation; a function that builds an instance from them; and the instance, which
// passes the arguments to an engine and runs it. The behaviour of an engine is documented in its
// own package.
//
// To add a component type, write its adapter and add it to All. The tests of the argument tables
// then report any missing argument.
//
// Invariant: Validate rejects an argument that cannot work, with the reason. An accepted argument
// takes effect, or the comment of its field explains why it does not.
package components

import (
	"slices"

	"github.com/divvy-collector/divvy/components/exporter"
	"github.com/divvy-collector/divvy/components/finders"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/components/pyroscope"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// All returns every component type, sorted by name.
func All() []component.Kind {
	return slices.Concat(listDiscoveryKinds(), []component.Kind{
		component.Of[faroArguments, component.None]("faro.receiver", newFaroReceiver).Shows(live.Logs),
		component.Of[localFileArguments, contentExport]("local.file", newLocalFile),
		component.Of[fileMatchArguments, targetsExport]("local.file_match", newFileMatch).Shows(live.Targets),
		loki.Echo(),
		loki.Enrich(),
		loki.Process(),
		loki.Relabel(),
		kubernetes.LokiRules(),
		loki.SecretFilter(),
		loki.SourceAPI(),
		loki.SourceFirehose(),
		loki.SourceEventHubs(),
		loki.SourceDocker(),
		loki.SourceFile(),
		loki.SourceGELF(),
		loki.SourceHeroku(),
		loki.SourceJournal(),
		loki.SourceKafka(),
		loki.SourceKubernetes(),
		loki.SourceKubernetesEvents(),
		loki.SourcePodLogs(),
		loki.SourceSyslog(),
		loki.SourceWindowsEvent(),
		loki.Write(),
		kubernetes.MimirAlerts(),
		kubernetes.MimirRules(),
	}, otelcol.Kinds(), []component.Kind{
		component.Of[echoArguments, echoExport]("prometheus.echo", newPrometheusEcho),
		component.Of[enrichArguments, enrichExports]("prometheus.enrich", newEnrich).At(component.Experimental).Shows(live.Metrics),
	}, exporter.Kinds(), []component.Kind{
		kubernetes.PodMonitors(),
		kubernetes.Probes(),
		kubernetes.ScrapeConfigs(),
		kubernetes.ServiceMonitors(),
		component.Of[receiveArguments, component.None]("prometheus.receive_http", newReceiveHTTP).Shows(live.Metrics),
		component.Of[relabelArguments, relabelExports]("prometheus.relabel", newPrometheusRelabel).Shows(live.Metrics),
		component.Of[remoteWriteArguments, remoteWriteExports]("prometheus.remote_write", newRemoteWrite).Shows(live.Metrics),
		component.Of[scrapeArgs, component.None]("prometheus.scrape", newScrape).Shows(live.Metrics),
		pyroscope.EBPF(),
		pyroscope.Echo(),
		pyroscope.Enrich(),
		pyroscope.ReceiveHTTP(),
		pyroscope.Relabel(),
		pyroscope.Scrape(),
		pyroscope.Write(),
		component.Of[remoteHTTPArguments, contentExport]("remote.http", newRemoteHTTP),
		component.Of[remoteKubernetesArguments, kubernetesExport]("remote.kubernetes.configmap", newRemoteKubernetes(kubernetesConfigMap())),
		component.Of[remoteKubernetesArguments, kubernetesExport]("remote.kubernetes.secret", newRemoteKubernetes(kubernetesSecret())),
		component.Of[s3Arguments, contentExport]("remote.s3", newRemoteS3),
		component.Of[vaultArguments, vaultExport]("remote.vault", newRemoteVault),
	})
}

func listDiscoveryKinds() []component.Kind {
	return []component.Kind{
		newRegistryKind[finders.AWS]("discovery.aws"),
		newRegistryKind[finders.Azure]("discovery.azure"),
		newRegistryKind[finders.Consul]("discovery.consul"),
		newRegistryKind[finders.ConsulAgent]("discovery.consulagent"),
		newRegistryKind[finders.DigitalOcean]("discovery.digitalocean"),
		component.Of[dnsSDArguments, targetsExport]("discovery.dns", newFinder(dnsSDArguments.buildConfig)).Shows(live.Targets),
		component.Of[dockerSDArguments, targetsExport]("discovery.docker", newDiscoveryDocker).Shows(live.Targets),
		newRegistryKind[finders.Swarm]("discovery.dockerswarm"),
		newRegistryKind[finders.EC2]("discovery.ec2"),
		newRegistryKind[finders.Eureka]("discovery.eureka"),
		component.Of[fileSDArguments, targetsExport]("discovery.file", newFinder(fileSDArguments.buildConfig)).Shows(live.Targets),
		newRegistryKind[finders.GCE]("discovery.gce"),
		newRegistryKind[finders.Hetzner]("discovery.hetzner"),
		component.Of[httpSDArguments, targetsExport]("discovery.http", newFinder(httpSDArguments.buildConfig)).Shows(live.Targets),
		newRegistryKind[finders.IONOS]("discovery.ionos"),
		component.Of[kubeletSDArguments, targetsExport]("discovery.kubelet", newFinder(kubeletSDArguments.buildConfig)).Shows(live.Targets),
		component.Of[kubernetesSDArguments, targetsExport]("discovery.kubernetes", newDiscoveryKubernetes).Shows(live.Targets),
		newRegistryKind[finders.Kuma]("discovery.kuma"),
		newRegistryKind[finders.Lightsail]("discovery.lightsail"),
		newRegistryKind[finders.Linode]("discovery.linode"),
		newRegistryKind[finders.Marathon]("discovery.marathon"),
		newRegistryKind[finders.Nerve]("discovery.nerve"),
		newRegistryKind[finders.Nomad]("discovery.nomad"),
		newRegistryKind[finders.OpenStack]("discovery.openstack"),
		newRegistryKind[finders.OVHCloud]("discovery.ovhcloud"),
		newRegistryKind[finders.Process]("discovery.process"),
		newRegistryKind[finders.PuppetDB]("discovery.puppetdb"),
		component.Of[targetRules, targetRulesExport]("discovery.relabel", newDiscoveryRelabel).Shows(live.Targets),
		newRegistryKind[finders.Scaleway]("discovery.scaleway"),
		newRegistryKind[finders.Serverset]("discovery.serverset"),
		newRegistryKind[finders.Triton]("discovery.triton"),
		newRegistryKind[finders.Uyuni]("discovery.uyuni"),
	}
}

// newRegistryKind returns a component type whose arguments are declared in package finders.
func newRegistryKind[A finders.Arguments](name string) component.Kind {
	return component.Of[A, targetsExport](name, newFinder(finders.Source[A])).Shows(live.Targets)
}
