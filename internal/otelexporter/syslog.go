package otelexporter

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/syslogexporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
)

// Syslog returns the factory of the Collector's exporter for syslog.
func Syslog() component.Factory {
	library := syslogexporter.NewFactory()
	return otel.Posting{Factory: library, Create: func(set exporter.Settings, c component.Config) (otel.Poster, error) {
		cfg := *c.(*syslogexporter.Config)
		if ip, err := netip.ParseAddr(cfg.Endpoint); err == nil && ip.Is6() {
			cfg.Endpoint = "[" + cfg.Endpoint + "]"
		}
		p, err := newPoster(library, set, &cfg)
		if p.classify = classifySyslogError; cfg.Network == "tcp" {
			p.servers = []string{fmt.Sprint(cfg.Endpoint, ":", cfg.Port)}
		}
		if send := p.input.Logs; cfg.Network != "udp" && !cfg.EnableOctetCounting {
			p.input.Logs = func(ctx context.Context, data plog.Logs) error { return send(ctx, escapeRecords(data)) }
		}
		return p, err
	}}
}

// classifySyslogError drops the messages that fit into no datagram. The others were sent.
func classifySyslogError(err error) otel.Reply {
	unsent, ok := errors.AsType[consumererror.Logs](err)
	if !ok || !strings.Contains(err.Error(), syscall.EMSGSIZE.Error()) { // the library does not wrap repeated errors
		return classifyError(err)
	}
	r := newReply(deliver.Rejected, "too_large", err)
	r.Stored, r.Rejected = otel.StoredValid, unsent.Data().LogRecordCount()
	return r
}

// escapeRecords keeps each record one message where a newline ends a message.
func escapeRecords(data plog.Logs) plog.Logs {
	for _, resource := range data.ResourceLogs().All() {
		for _, scope := range resource.ScopeLogs().All() {
			for _, record := range scope.LogRecords().All() {
				escapeNewlines(record.Attributes())
			}
		}
	}
	return data
}

// escapeNewlines writes the newlines in values as rsyslog does.
func escapeNewlines(attributes pcommon.Map) {
	for _, value := range attributes.All() {
		if value.Type() == pcommon.ValueTypeMap {
			escapeNewlines(value.Map())
		} else if strings.Contains(value.Str(), "\n") {
			value.SetStr(strings.ReplaceAll(strings.TrimSuffix(value.Str(), "\n"), "\n", "#012"))
		}
	}
}
