package exporter

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/cadvisor"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Cadvisor returns the component type prometheus.exporter.cadvisor.
func Cadvisor() component.Kind { return exportercore.NewKind("cadvisor", openCadvisor) }

type cadvisorArguments struct {
	DockerHost          string `alloy:"docker_host,attr,optional"`
	DockerTLS           bool   `alloy:"use_docker_tls,attr,optional"`
	DockerCert          string `alloy:"docker_tls_cert,attr,optional"`
	DockerKey           string `alloy:"docker_tls_key,attr,optional"`
	DockerCA            string `alloy:"docker_tls_ca,attr,optional"`
	ContainerdHost      string `alloy:"containerd_host,attr,optional"`
	ContainerdNamespace string `alloy:"containerd_namespace,attr,optional"`

	DockerOnly     bool     `alloy:"docker_only,attr,optional"`
	DisableRoot    bool     `alloy:"disable_root_cgroup_stats,attr,optional"`
	CgroupPrefixes []string `alloy:"raw_cgroup_prefix_allowlist,attr,optional"`
	StoreLabels    bool     `alloy:"store_container_labels,attr,optional"`
	AllowLabels    []string `alloy:"allowlisted_container_labels,attr,optional"` // applies if StoreLabels is false
	EnvPrefixes    []string `alloy:"env_metadata_allowlist,attr,optional"`

	EnabledMetrics  []string      `alloy:"enabled_metrics,attr,optional"` // overrides DisabledMetrics
	DisabledMetrics []string      `alloy:"disabled_metrics,attr,optional"`
	StorageDuration time.Duration `alloy:"storage_duration,attr,optional"`
	PerfEvents      string        `alloy:"perf_events_config,attr,optional"`
	ResctrlInterval time.Duration `alloy:"resctrl_interval,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *cadvisorArguments) SetToDefault() {
	*a = cadvisorArguments{
		DockerHost: "unix:///var/run/docker.sock", DockerCert: "cert.pem", DockerKey: "key.pem", DockerCA: "ca.pem",
		ContainerdHost: "/run/containerd/containerd.sock", ContainerdNamespace: "k8s.io",
		StoreLabels: true, StorageDuration: 2 * time.Minute,
	}
}

// cadvisorOffByDefault is the default value of disabled_metrics.
var cadvisorOffByDefault = []string{
	"advtcp", "cpu_topology", "cpuset", "hugetlb", "memory_numa", "process", "referenced_memory", "resctrl", "sched", "tcp", "udp",
}

func (a *cadvisorArguments) parseMetricKinds() (cadvisor.Kinds, error) {
	disabled := a.DisabledMetrics
	if disabled == nil {
		disabled = cadvisorOffByDefault
	}
	return cadvisor.ParseKinds(a.EnabledMetrics, disabled)
}

// Validate reports kinds of metrics that do not exist.
func (a *cadvisorArguments) Validate() error {
	_, err := a.parseMetricKinds()
	return err
}

func openCadvisor(env component.Env, a cadvisorArguments) (*exportercore.Source, error) {
	kinds, err := a.parseMetricKinds()
	if err != nil {
		return nil, err
	}

	handler := exportercore.NewLazyHandler()
	return &exportercore.Source{Metrics: handler, Run: func(ctx context.Context) {
		err := cadvisor.Run(ctx, cadvisor.Settings{
			DockerHost:          a.DockerHost,
			DockerTLS:           a.DockerTLS,
			DockerCert:          a.DockerCert,
			DockerKey:           a.DockerKey,
			DockerCA:            a.DockerCA,
			ContainerdHost:      a.ContainerdHost,
			ContainerdNamespace: a.ContainerdNamespace,
			DockerOnly:          a.DockerOnly,
			WithoutRoot:         a.DisableRoot,
			CgroupPrefixes:      a.CgroupPrefixes,
			AllLabels:           a.StoreLabels,
			Labels:              a.AllowLabels,
			EnvPrefixes:         a.EnvPrefixes,
			Kinds:               kinds,
			Storage:             a.StorageDuration,
			PerfEvents:          a.PerfEvents,
			ResctrlInterval:     a.ResctrlInterval,
		}, func(c ...prometheus.Collector) { handler.SetHandler(exportercore.NewMetricsHandler("cadvisor", c...)) })
		if err != nil {
			env.Log.Error("cannot collect container metrics", "err", err)
		}
	}}, nil
}
