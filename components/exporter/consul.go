package exporter

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/prometheus/consul_exporter/pkg/exporter"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/discovery/sdguard"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Consul returns the component type prometheus.exporter.consul.
func Consul() component.Kind { return exportercore.NewKind("consul", openConsul) }

type consulArguments struct {
	Server   string        `alloy:"server,attr,optional"`
	Timeout  time.Duration `alloy:"timeout,attr,optional"`
	Requests int           `alloy:"concurrent_request_limit,attr,optional"` // at a time; 0: no limit

	CAFile     string `alloy:"ca_file,attr,optional"`
	CertFile   string `alloy:"cert_file,attr,optional"`
	KeyFile    string `alloy:"key_file,attr,optional"`
	ServerName string `alloy:"server_name,attr,optional"`
	Insecure   bool   `alloy:"insecure_skip_verify,attr,optional"`

	AllowStale        bool   `alloy:"allow_stale,attr,optional"`
	RequireConsistent bool   `alloy:"require_consistent,attr,optional"`
	KVPrefix          string `alloy:"kv_prefix,attr,optional"` // selects the keys to export; empty: none
	KVFilter          string `alloy:"kv_filter,attr,optional"`
	HealthSummary     bool   `alloy:"generate_health_summary,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *consulArguments) SetToDefault() {
	*a = consulArguments{
		Server:        "http://localhost:8500",
		Timeout:       500 * time.Millisecond,
		AllowStale:    true,
		KVFilter:      ".*",
		HealthSummary: true,
	}
}

// Validate reports an invalid kv_filter.
func (a *consulArguments) Validate() error {
	if _, err := regexp.Compile(a.KVFilter); err != nil {
		return fmt.Errorf("kv_filter: %w", err)
	}
	return nil
}

// serverURL returns the URL of the server. Its scheme is optional, as in Alloy.
func (a consulArguments) serverURL() string {
	if a.Server == "" || strings.Contains(a.Server, "://") {
		return a.Server
	}
	return "http://" + a.Server
}

// FindDefects implements component.DefectFinder.
func (a consulArguments) FindDefects() []component.Defect {
	return append(component.ListDefect(component.CheckURL(a.serverURL()), "server"),
		component.ListDefect(checkKeyPair(a.CertFile, a.KeyFile), "cert_file")...)
}

func openConsul(env component.Env, a consulArguments) (*exportercore.Source, error) {
	host, err := parseURLHost("server", a.serverURL())
	if err != nil {
		return nil, err
	}

	e, err := exporter.New(exporter.ConsulOpts{
		URI:          a.Server,
		CAFile:       a.CAFile,
		CertFile:     a.CertFile,
		KeyFile:      a.KeyFile,
		ServerName:   a.ServerName,
		Timeout:      a.Timeout,
		Insecure:     a.Insecure,
		RequestLimit: a.Requests,
	}, api.QueryOptions{AllowStale: a.AllowStale, RequireConsistent: a.RequireConsistent},
		a.KVPrefix, a.KVFilter, "^$", a.HealthSummary, env.Log)
	if err != nil {
		return nil, err
	}

	httpauth.GuardField(e, "client", "config", "HttpClient")
	sdguard.InstallForConsul(e)
	return &exportercore.Source{Instance: host, Metrics: exportercore.NewMetricsHandler("consul_exporter", e)}, nil
}
