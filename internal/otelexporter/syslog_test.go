package otelexporter

import (
	"net"
	"strings"
	"testing"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/syslogexporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/trace/noop"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

func TestOversizedDatagramIsRejectedAlone(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	f := Syslog().(otel.Posting)
	set := exporter.Settings{ID: component.NewID(f.Type())}
	set.MeterProvider, set.TracerProvider = metric.NewMeterProvider(), noop.NewTracerProvider()
	p, err := f.Create(set, &syslogexporter.Config{Endpoint: "127.0.0.1", Port: server.LocalAddr().(*net.UDPAddr).Port, Network: "udp"})
	if err != nil {
		t.Fatal(err)
	}
	data := plog.NewLogs()
	records := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, size := range []int{70_000, 10, 70_000} {
		records.AppendEmpty().Attributes().PutStr("message", strings.Repeat("x", size))
	}
	body, _ := new(plog.ProtoMarshaler).MarshalLogs(data)
	if r := p.Post(t.Context(), wire.Request{Signal: wire.Logs, Items: 3, Body: body}); r.Outcome != deliver.Rejected || r.Stored != otel.StoredValid || r.Rejected != 2 {
		t.Errorf("got %+v", r)
	}
}
