package adapter

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// The code in listen*.go provides the HTTP server of components that listen on their own port, with its
// arguments and metrics.
//
// A change of the arguments starts a new HTTP server, on the same socket if the address is the
// same. The old server finishes its in-flight requests.
//
// Invariant: a Server that is not listening reports the reason in its Health.

// A Server listens for a component, and retries while its port is busy.
type Server struct {
	Memory *memory.Account // admits connections; may be set before Run

	log     *slog.Logger
	handler http.Handler
	metrics *ServerMetrics
	sockets *listener.Sockets
	desired *cell.Cell[[]*serverVersion] // always one
	state   component.Condition
}

// A serverVersion is a Server with certain settings.
type serverVersion struct {
	server   *Server
	settings ServerSettings
}

// ServerSettings configures a Server.
type ServerSettings struct {
	HTTP     ServerHTTP
	Graceful time.Duration // grace period for in-flight requests at shutdown
}

// NewServer returns a Server of h. It reports TLS files that cannot be used.
func NewServer(log *slog.Logger, s ServerSettings, m *ServerMetrics, h http.Handler) (*Server, error) {
	if err := s.checkTLSFiles(); err != nil {
		return nil, err
	}

	v := &Server{log: log, handler: m.instrumentHandler(h), metrics: m, sockets: new(listener.Sockets)}
	v.desired = cell.New([]*serverVersion{{v, s}})
	return v, nil
}

// checkTLSFiles reports files that cannot be read or used.
func (s ServerSettings) checkTLSFiles() error {
	if s.HTTP.TLS == nil {
		return nil
	}
	_, err := s.HTTP.TLS.loadConfig()
	return err
}

// Update restarts the server if s differs from the current settings. After an error the server is
// unchanged.
func (v *Server) Update(s ServerSettings) error {
	if err := s.checkTLSFiles(); err != nil {
		return err
	}

	if !reflect.DeepEqual(s, v.desired.Load()[0].settings) {
		v.desired.Set([]*serverVersion{{v, s}})
	}
	return nil
}

// Run serves until ctx is done and the requests in progress are answered.
func (v *Server) Run(ctx context.Context) { listener.Follow(ctx, v.sockets, v.desired) }

// HasStarted reports whether Run has tried to listen.
func (v *Server) HasStarted() bool { return v.sockets.HasStarted() }

// Address implements listener.Server.
func (sv *serverVersion) Address() listener.Address {
	h := sv.settings.HTTP
	hostPort := net.JoinHostPort(strings.Trim(h.ListenAddress, "[]"), strconv.Itoa(h.ListenPort))
	return listener.Address{Network: "tcp", Address: hostPort}
}

// Run implements listener.Server.
func (sv *serverVersion) Run(ctx context.Context) {
	listener.Retry(ctx, func() error { return sv.serve(ctx) }, func(err error) {
		if sv.server.state.Fail(err) {
			sv.server.log.Error("cannot serve, trying again", "err", err)
		}
	})
}

func (sv *serverVersion) serve(ctx context.Context) error {
	v := sv.server
	s := sv.settings
	cfg := listener.Config{Address: sv.Address(), MaxConnections: s.HTTP.ConnLimit, Memory: v.Memory}
	if s.HTTP.TLS != nil {
		cfg.TLS = listener.ReloadTLS(s.HTTP.TLS.loadConfig, v.log.Warn)
	}

	l, err := v.sockets.Listen(ctx, cfg)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}

	v.state.Set(component.Healthy, "listening on "+l.Addr().String())
	v.metrics.limit.Set(float64(s.HTTP.ConnLimit))
	return listener.ServeHTTP(ctx, l, s.Graceful, v.newHTTPServer(s))
}

func (v *Server) newHTTPServer(s ServerSettings) *http.Server {
	h2 := s.HTTP.HTTP2
	srv := &http.Server{
		Handler:      v.handler,
		ReadTimeout:  s.HTTP.ReadTimeout,
		WriteTimeout: s.HTTP.WriteTimeout,
		IdleTimeout:  s.HTTP.IdleTimeout,
		ConnState:    v.metrics.trackConnection,
		ErrorLog:     slog.NewLogLogger(v.log.Handler(), slog.LevelDebug),
		Protocols:    new(http.Protocols),
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          int(h2.MaxStreams),
			MaxDecoderHeaderTableSize:     int(h2.MaxDecoderTable),
			MaxEncoderHeaderTableSize:     int(h2.MaxEncoderTable),
			MaxReadFrameSize:              int(h2.MaxReadFrame),
			MaxReceiveBufferPerConnection: int(h2.MaxUploadPerConnection),
			MaxReceiveBufferPerStream:     int(h2.MaxUploadPerStream),
			SendPingTimeout:               h2.ReadIdleTimeout,
			PingTimeout:                   h2.PingTimeout,
			WriteByteTimeout:              max(h2.WriteByteTimeout, 0),
			PermitProhibitedCipherSuites:  h2.PermitProhibited,
		},
	}

	// Unencrypted HTTP/2 requires prior knowledge; there is no upgrade from HTTP/1.
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetHTTP2(s.HTTP.TLS != nil)
	srv.Protocols.SetUnencryptedHTTP2(h2.Enabled)

	if h2.Enabled && h2.IdleTimeout > 0 && s.HTTP.TLS == nil {
		// net/http has one idle timeout for both protocols. The only possible error is about
		// cipher suites, which srv does not have.
		//lint:ignore SA1019 there is no other way to set this timeout
		_ = http2.ConfigureServer(srv, &http2.Server{IdleTimeout: h2.IdleTimeout})
	}
	return srv
}

// Address returns the configured host:port.
func (v *Server) Address() string { return v.desired.Load()[0].Address().Address }

// Health reports the listening address, or the error that prevents listening.
func (v *Server) Health() component.Health { return v.state.Health() }
