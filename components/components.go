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
		found[finders.AWS]("discovery.aws"),
		found[finders.Azure]("discovery.azure"),
		found[finders.Consul]("discovery.consul"),
		found[finders.ConsulAgent]("discovery.consulagent"),
		found[finders.DigitalOcean]("discovery.digitalocean"),
		component.Of[dnsSDArguments, targetsExport]("discovery.dns", newFinder(dnsSDArguments.source)).Shows(live.Targets),
		component.Of[dockerSDArguments, targetsExport]("discovery.docker", newDiscoveryDocker).Shows(live.Targets),
		found[finders.Swarm]("discovery.dockerswarm"),
		found[finders.EC2]("discovery.ec2"),
		found[finders.Eureka]("discovery.eureka"),
		component.Of[fileSDArguments, targetsExport]("discovery.file", newFinder(fileSDArguments.source)).Shows(live.Targets),
		found[finders.GCE]("discovery.gce"),
		found[finders.Hetzner]("discovery.hetzner"),
		component.Of[httpSDArguments, targetsExport]("discovery.http", newFinder(httpSDArguments.source)).Shows(live.Targets),
		found[finders.IONOS]("discovery.ionos"),
		component.Of[kubeletSDArguments, targetsExport]("discovery.kubelet", newFinder(kubeletSDArguments.source)).Shows(live.Targets),
		component.Of[kubernetesSDArguments, targetsExport]("discovery.kubernetes", newDiscoveryKubernetes).Shows(live.Targets),
		found[finders.Kuma]("discovery.kuma"),
		found[finders.Lightsail]("discovery.lightsail"),
		found[finders.Linode]("discovery.linode"),
		found[finders.Marathon]("discovery.marathon"),
		found[finders.Nerve]("discovery.nerve"),
		found[finders.Nomad]("discovery.nomad"),
		found[finders.OpenStack]("discovery.openstack"),
		found[finders.OVHCloud]("discovery.ovhcloud"),
		found[finders.Process]("discovery.process"),
		found[finders.PuppetDB]("discovery.puppetdb"),
		component.Of[targetRules, targetRulesExport]("discovery.relabel", newDiscoveryRelabel).Shows(live.Targets),
		found[finders.Scaleway]("discovery.scaleway"),
		found[finders.Serverset]("discovery.serverset"),
		found[finders.Triton]("discovery.triton"),
		found[finders.Uyuni]("discovery.uyuni"),
	}
}

// found returns a kind of discovery whose arguments are in package finders.
func found[A finders.Arguments](name string) component.Kind {
	return component.Of[A, targetsExport](name, newFinder(finders.Source[A])).Shows(live.Targets)
}
