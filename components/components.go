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
	"github.com/divvy-collector/divvy/components/internal/discovery"
	"github.com/divvy-collector/divvy/components/internal/faro"
	"github.com/divvy-collector/divvy/components/internal/local"
	"github.com/divvy-collector/divvy/components/internal/prometheus"
	"github.com/divvy-collector/divvy/components/internal/remote"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/components/pyroscope"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// All returns every component type, sorted by name.
func All() []component.Kind {
	return slices.Concat(discovery.Kinds(), []component.Kind{
		faro.Receiver(),
		local.File(),
		local.FileMatch(),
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
		prometheus.Echo(),
		prometheus.Enrich(),
	}, exporter.Kinds(), []component.Kind{
		kubernetes.PodMonitors(),
		kubernetes.Probes(),
		kubernetes.ScrapeConfigs(),
		kubernetes.ServiceMonitors(),
		prometheus.ReceiveHTTP(),
		prometheus.Relabel(),
		prometheus.RemoteWrite(),
		prometheus.Scrape(),
		pyroscope.EBPF(),
		pyroscope.Echo(),
		pyroscope.Enrich(),
		pyroscope.ReceiveHTTP(),
		pyroscope.Relabel(),
		pyroscope.Scrape(),
		pyroscope.Write(),
		remote.HTTP(),
		remote.KubernetesConfigMap(),
		remote.KubernetesSecret(),
		remote.S3(),
		remote.Vault(),
	})
}
