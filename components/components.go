// Package components adapts the engines to the pipeline: one small file for
// each kind of component, and All, the list of them.
//
// An adapter has three parts: the arguments and exports as structs with alloy
// tags, with their defaults and rules; a function that builds an instance from
// them; and the instance, which hands the arguments to an engine and runs it.
// What an engine does is told there, not here.
//
// To add a kind, write its file and add a line to All. The test of the
// argument tables then says what is missing.
//
// Invariant: an argument that cannot work is refused by Validate, with the
// reason; one that is accepted has its effect, or the comment of its field
// says why it has none.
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

// All lists every kind of component, in the order of the manual.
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

// newRegistryKind returns a kind of discovery whose arguments are in package finders.
func newRegistryKind[A finders.Arguments](name string) component.Kind {
	return component.Of[A, targetsExport](name, newFinder(finders.Source[A])).Shows(live.Targets)
}
