package exporter

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/memcached_exporter/pkg/exporter"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/internal/exporters/relay"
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
	dial := func(ctx context.Context) (net.Conn, error) {
		network := "tcp"
		if strings.Contains(a.Address, "/") {
			network = "unix"
		}
		return relay.Dial(ctx, network, a.Address, tlsConfig)
	}
	timeout := cmp.Or(a.Timeout, 100*time.Millisecond) // the default of the client
	// The exporter connects for each scrape and never closes, so a relay lasts for one scrape.
	return &source{instance: a.Address, metrics: newFetchHandler(func(ctx context.Context) (prometheus.Gatherer, error) {
		address, err := relay.StartMemcached(ctx, dial, timeout)
		if err != nil {
			return nil, err
		}
		return newRegistry("memcached_exporter", exporter.New(address, timeout+relay.Margin, env.Log, nil)), nil
	})}, nil
}
