package exporters

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/syslogexporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Syslog returns the factory of an exporter for syslog. The Collector's exporter has no write
// timeout and does not escape field and message delimiters in values.
func Syslog() component.Factory {
	create := func(set exporter.Settings, c component.Config) (runner.Poster, error) {
		return &syslogExporter{reporter: newReporter(set, wire.Logs), cfg: c.(*syslogexporter.Config)}, nil
	}
	return runner.PosterFactory{Factory: syslogexporter.NewFactory(), Create: create}
}

// A syslogExporter opens a connection for each request. Syslog has no acknowledgements, so data
// written to an old connection could vanish.
type syslogExporter struct {
	component.ShutdownFunc
	reporter
	cfg       *syslogexporter.Config
	tlsConfig *tls.Config // may be nil
}

// Start implements component.Component.
func (e *syslogExporter) Start(ctx context.Context, _ component.Host) (err error) {
	if e.cfg.Network == "tcp" {
		e.tlsConfig, err = e.cfg.TLS.LoadTLSConfig(ctx)
	}
	return err
}

// Post implements runner.Poster.
func (e *syslogExporter) Post(ctx context.Context, request wire.Request) otel.Reply {
	if request.Signal != wire.Logs && request.Items > 0 {
		return newReply(deliver.Rejected, "signal", fmt.Errorf("syslog cannot carry %s", request.Signal))
	}

	data, err := new(plog.ProtoUnmarshaler).UnmarshalLogs(request.Body)
	if err != nil {
		return newReply(deliver.Rejected, "encoding", err)
	}

	ctx, cancel := withAttemptTimeout(ctx, e.cfg.TimeoutSettings.Timeout)
	defer cancel()
	conn, err := e.dialServer(ctx)
	if err != nil {
		return newNetworkReply(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()

	dropped, err := e.writeMessages(conn, data)
	if err != nil {
		return newNetworkReply(err)
	}
	return e.acceptRequest(ctx, request, dropped, syscall.EMSGSIZE)
}

func (e *syslogExporter) dialServer(ctx context.Context) (net.Conn, error) {
	address := e.cfg.Endpoint
	if e.cfg.Network != "unix" {
		address = net.JoinHostPort(strings.Trim(address, "[]"), strconv.Itoa(e.cfg.Port))
	}

	if e.tlsConfig != nil {
		return (&tls.Dialer{Config: e.tlsConfig}).DialContext(ctx, e.cfg.Network, address)
	}
	return new(net.Dialer).DialContext(ctx, e.cfg.Network, address)
}

// writeMessages sends the log records. It drops messages that do not fit in a datagram.
func (e *syslogExporter) writeMessages(conn net.Conn, data plog.Logs) (dropped int, err error) {
	stream, isStream := conn.(halfCloser)
	var pending []byte

	for record := range iterateRecords(data) {
		message := formatMessage(record, e.cfg.Protocol)
		if e.cfg.EnableOctetCounting {
			message = fmt.Sprint(len(message)+1, " ", message)
		} else if isStream { // as rsyslog escapes it
			message = strings.ReplaceAll(message, "\n", "#012")
		}

		if isStream {
			pending = append(append(pending, message...), '\n')
		} else if _, err := io.WriteString(conn, message+"\n"); errors.Is(err, syscall.EMSGSIZE) {
			dropped++
		} else if err != nil {
			return 0, err
		}
	}

	if isStream {
		err = writeAndConfirm(stream, pending)
	}
	return dropped, err
}

type halfCloser interface {
	net.Conn
	CloseWrite() error
}

// writeAndConfirm waits for the server to close its side. A reset or an alert then shows that it has
// not read the data. Silence does not, because some servers keep the connection open.
func writeAndConfirm(conn halfCloser, data []byte) error {
	if _, err := conn.Write(data); err != nil {
		return err
	}
	if err := conn.CloseWrite(); err != nil {
		return err
	}

	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	if _, err := io.Copy(io.Discard, conn); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return nil
}
