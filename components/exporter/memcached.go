package exporter

import (
	"cmp"
	"crypto/tls"
	"net"
	"time"

	"github.com/prometheus/common/config"
	"github.com/prometheus/memcached_exporter/pkg/exporter"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Memcached returns the component type prometheus.exporter.memcached.
func Memcached() component.Kind { return newKind("memcached", openMemcached) }

type memcachedArguments struct {
	Address string        `alloy:"address,attr,optional"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
	TLS     *args.TLS     `alloy:"tls_config,block,optional"` // nil: no TLS
}

// SetToDefault sets the documented defaults.
func (a *memcachedArguments) SetToDefault() {
	*a = memcachedArguments{Address: "localhost:11211", Timeout: time.Second}
}

func openMemcached(env component.Env, a memcachedArguments) (*source, error) {
	var tlsConfig *tls.Config
	if a.TLS != nil {
		settings := a.TLS.Prometheus()
		host, _, _ := net.SplitHostPort(a.Address)
		settings.ServerName = cmp.Or(settings.ServerName, host)
		var err error
		if tlsConfig, err = config.NewTLSConfig(&settings); err != nil {
			return nil, err
		}
	}

	collector := exporter.New(a.Address, a.Timeout, env.Log, tlsConfig)
	return &source{instance: a.Address, metrics: newMetricsHandler("memcached_exporter", collector)}, nil
}
