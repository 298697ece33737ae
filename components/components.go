package components

import (
	"slices"

	"github.com/divvy-collector/divvy/components/discovery/platforms"
	"github.com/divvy-collector/divvy/components/exporter"
	"github.com/divvy-collector/divvy/components/faro"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/components/local"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/extra"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/components/prometheus"
	"github.com/divvy-collector/divvy/components/pyroscope"
	"github.com/divvy-collector/divvy/components/remote"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// All returns every component type, sorted by name.
func All() []component.Kind {
	tailers := &tail.PositionGroup{}
	return slices.Concat(platforms.Kinds(), []component.Kind{
		faro.Receiver(),
		local.File(),
		local.FileMatch(tailers),
		loki.Echo(),
		loki.Enrich(),
		loki.Process(),
		loki.Relabel(),
		kubernetes.LokiRules(),
		extra.SecretFilter(),
		loki.SourceAPI(),
		loki.SourceFirehose(),
		extra.SourceEventHubs(),
		extra.SourceDocker(),
		loki.SourceFile(tailers),
		loki.SourceGELF(),
		loki.SourceHeroku(),
		loki.SourceJournal(),
		extra.SourceKafka(),
		extra.SourceKubernetes(),
		extra.SourceKubernetesEvents(),
		extra.SourcePodLogs(),
		loki.SourceSyslog(),
		loki.SourceWindowsEvent(),
		loki.Write(),
		kubernetes.MimirAlerts(),
		kubernetes.MimirRules(),
	}, otelcol.Kinds(), []component.Kind{
		prometheus.Aggregate(),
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
