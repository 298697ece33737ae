package receivers

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"go.opentelemetry.io/otel/metric"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/otel/servers"
)

const (
	fluentMessageTimeout = 5 * time.Minute // from the first byte to the last
	fluentMinFree        = 1 << 20         // bytes of the memory budget before a message is read
)

type fluentConfig struct {
	Endpoint string `mapstructure:"endpoint"`
}

// FluentForward returns the factory of a receiver for Fluentd and Fluent Bit. The collector's own
// receiver allocates the sizes that a message announces, which eight bytes can abuse.
func FluentForward() receiver.Factory {
	newConfig := func() component.Config { return &fluentConfig{} }
	return receiver.NewFactory(component.MustNewType("fluentforward"), newConfig,
		receiver.WithLogs(newFluentReceiver, component.StabilityLevelBeta))
}

// A fluentReceiver acknowledges a message after the next component has accepted it.
type fluentReceiver struct {
	endpoint string
	next     consumer.Logs
	log      *zap.Logger
	logLimit rate.Sometimes
	report   *receiverhelper.ObsReport

	opened, closed, parsed, failures, records metric.Int64UpDownCounter

	servers.Servers
}

func newFluentReceiver(
	_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Logs,
) (receiver.Logs, error) {
	report, err := newObsReport(s, "http")
	counter := func(name, help string) metric.Int64UpDownCounter {
		meter := s.MeterProvider.Meter("fluentforward")
		c, failed := meter.Int64UpDownCounter("otelcol_fluent_"+name, metric.WithDescription(help), metric.WithUnit("1"))
		err = errors.Join(err, failed)
		return c
	}

	r := &fluentReceiver{
		endpoint: cfg.(*fluentConfig).Endpoint,
		next:     next,
		log:      s.Logger,
		logLimit: rate.Sometimes{Interval: time.Minute},
		report:   report,
		opened:   counter("opened_connections", "Connections that were opened."),
		closed:   counter("closed_connections", "Connections that were closed."),
		parsed:   counter("events_parsed", "Messages that were decoded."),
		failures: counter("parse_failures", "Messages that were rejected."),
		records:  counter("records_generated", "Log records in the decoded messages."),
	}
	r.Telemetry = s.TelemetrySettings
	return r, err
}

// Start listens for connections and, unless the endpoint is a path, for heartbeats.
func (r *fluentReceiver) Start(ctx context.Context, h component.Host) error {
	r.Servers.Start(ctx, h)

	if path, isUnix := strings.CutPrefix(r.endpoint, "unix://"); isUnix || strings.HasPrefix(path, "/") {
		unix := listener.Address{Network: "unix", Address: path}
		return r.ServeConnections(listener.Config{Address: unix, PassesOn: true}, nil, r.serveConnection)
	}

	tcp := listener.Address{Network: "tcp", Address: r.endpoint}
	if err := r.ServeConnections(listener.Config{Address: tcp, PassesOn: true}, nil, r.serveConnection); err != nil {
		return err
	}

	udp := listener.Address{Network: "udp", Address: r.endpoint}
	return r.ServePackets(listener.PacketConfig{Address: udp}, echoHeartbeat)
}

func echoHeartbeat(socket net.PacketConn, data []byte, from net.Addr) {
	if len(data) > 0 {
		_, _ = socket.WriteTo(data[:1], from) // the sender repeats it
	}
}

func (r *fluentReceiver) serveConnection(conn net.Conn) {
	ctx := r.Context()
	r.opened.Add(ctx, 1)
	defer r.closed.Add(ctx, 1)

	source := &messageSource{conn: conn}
	in := newFluentReader(source)
	for !source.isReplaced && in.waitForMessage() == nil {
		source.isInMessage = true
		if err := r.serveMessage(ctx, conn, in); err != nil {
			return
		}
		source.isInMessage = false
		_ = conn.SetDeadline(time.Time{})
	}

	if source.isReplaced {
		rest, _ := in.in.R.Peek(in.in.R.Buffered())
		listener.PassOn(conn, rest)
	}
}

// A messageSource reads a connection, and completes a message even if its server is replaced.
type messageSource struct {
	conn                    net.Conn
	isInMessage, isReplaced bool
}

func (s *messageSource) Read(p []byte) (int, error) {
	for {
		n, err := s.conn.Read(p)
		s.isReplaced = s.isReplaced || errors.Is(err, listener.ErrReplaced)

		// The listener interrupts with a deadline, and closes the connection after its grace period.
		isInterrupted := errors.Is(err, listener.ErrReplaced) || (s.isReplaced && errors.Is(err, os.ErrDeadlineExceeded))
		if !isInterrupted || !s.isInMessage {
			return n, err
		}
		_ = s.conn.SetReadDeadline(time.Time{})
	}
}

// serveMessage reads, forwards and acknowledges one message. An error ends the connection.
func (r *fluentReceiver) serveMessage(ctx context.Context, conn net.Conn, in *fluentReader) error {
	// The protocol has no response that asks for a retry, so the sender has to wait.
	reserved := r.Memory().ReserveForRequest()
	defer reserved.Release()
	if err := reserved.Wait(ctx, fluentMinFree); err != nil {
		return err
	}
	reserved.Release()

	_ = conn.SetDeadline(time.Now().Add(fluentMessageTimeout))
	m, err := in.readMessage(&reserved)
	r.CountMessage(conn.RemoteAddr(), err)
	if err != nil {
		r.failures.Add(ctx, 1)
		r.logLimit.Do(func() {
			r.log.Warn("message rejected; its connection is closed", zap.Stringer("peer", conn.RemoteAddr()), zap.Error(err))
		})
		return err
	}

	n := m.logs.LogRecordCount()
	r.parsed.Add(ctx, 1)
	r.records.Add(ctx, int64(n))

	end := func(ctx context.Context, _ string, n int, err error) { r.report.EndLogsOp(ctx, "fluent", n, err) }
	consume := func(ctx context.Context, d plog.Logs) error { return r.next.ConsumeLogs(context.WithoutCancel(ctx), d) }
	err = forwardAndCount(reserved.AllowCopies(ctx), m.logs, n, consume, r.report.StartLogsOp, end)
	if m.invalid.Items > 0 && err == nil {
		m.invalid.CountAsFailed(accounting.FromContext(ctx), accounting.LogRecords)
	}

	switch {
	case m.chunk == "":
		return nil
	case err != nil && !consumererror.IsPermanent(err):
		return err // the sender repeats the chunk
	}
	_, err = conn.Write(m.encodeAck())
	return err
}
