package exporter

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/prometheus/memcached_exporter/pkg/exporter"

	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/exporters/connguard"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Memcached returns the component type prometheus.exporter.memcached.
func Memcached() component.Kind { return exportercore.NewKind("memcached", openMemcached) }

type memcachedArguments struct {
	Address string        `alloy:"address,attr,optional"`
	Timeout time.Duration `alloy:"timeout,attr,optional"`
	TLS     *args.TLS     `alloy:"tls_config,block,optional"` // nil: no TLS
}

// SetToDefault sets the documented defaults.
func (a *memcachedArguments) SetToDefault() {
	*a = memcachedArguments{Address: "localhost:11211", Timeout: time.Second}
}

func openMemcached(env component.Env, a memcachedArguments) (*exportercore.Source, error) {
	var tlsConfig *tls.Config
	if a.TLS != nil {
		settings := a.TLS.Prometheus()
		host, _, _ := net.SplitHostPort(a.Address)
		settings.ServerName = cmp.Or(settings.ServerName, host)
		var err error
		if tlsConfig, err = httpauth.NewTLSConfig(settings); err != nil {
			return nil, err
		}
	}

	log := env.Log
	if tlsConfig == nil {
		log = slog.New(memcachedLogHandler{log.Handler(), a})
	}

	const withSlabMetrics = true
	collector := exporter.New(a.Address, a.Timeout, log, tlsConfig, withSlabMetrics)
	return &exportercore.Source{Instance: a.Address, Metrics: exportercore.NewMetricsHandler("memcached_exporter", collector)}, nil
}

// checkProtocol returns an error if another kind of server responds on a new connection. It ignores
// other failures, which the exporter reports.
func (a memcachedArguments) checkProtocol() error {
	network := "tcp"
	if strings.Contains(a.Address, "/") {
		network = "unix"
	}

	timeout := cmp.Or(a.Timeout, time.Second)
	conn, err := connguard.Dial(network, a.Address, timeout, connguard.Memcached)
	if err != nil {
		return nil
	}
	defer conn.Close()

	_ = conn.SetDeadline(time.Now().Add(timeout))
	_, _ = io.WriteString(conn, "version\r\n")
	_, _ = conn.Read(make([]byte, 1))
	return conn.Rejection()
}

// A memcachedLogHandler logs the cause of a failed scrape if the address belongs to another kind of
// server, for which memcached_exporter usually reports only a timeout.
type memcachedLogHandler struct {
	slog.Handler
	arguments memcachedArguments
}

func (h memcachedLogHandler) Handle(ctx context.Context, r slog.Record) error {
	// The cause is logged first, because the status shows the first error of a scrape.
	if r.Message == "Failed to collect stats from memcached" {
		if err := h.arguments.checkProtocol(); err != nil {
			slog.New(h.Handler).Error("scrape failed", "err", err)
		}
	}
	return h.Handler.Handle(ctx, r)
}
