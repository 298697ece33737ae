// Package servers runs the servers of OpenTelemetry receivers on package listener, and gives
// their requests the limits of the memory budget.
package servers

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configgrpc"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/confignet"
	"go.opentelemetry.io/collector/config/configtls"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Grace periods of a server after Shutdown.
const (
	requestGrace = 20 * time.Second // for requests in progress
	streamGrace  = 2 * time.Second  // for senders that have no responses to wait for
)

// A Host is the component.Host that Servers needs.
type Host interface {
	component.Host
	memory.Provider
	Sockets() *listener.Sockets
}

// Servers are the servers of one receiver. Start comes first, then any Serve methods, which return
// once they listen, and then Shutdown.
type Servers struct {
	Telemetry component.TelemetrySettings

	host       Host
	ctx        context.Context
	cancel     context.CancelFunc
	work       context.Context
	cancelWork context.CancelFunc
	running    supervise.Group
}

// Start prepares s with the arguments of the receiver's Start.
func (s *Servers) Start(ctx context.Context, host component.Host) {
	s.host = host.(Host)
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.work, s.cancelWork = listener.WithGrace(s.ctx, 2*streamGrace)
	s.running.Attach(ctx)
}

// Context returns a context that is done after Shutdown has begun.
func (s *Servers) Context() context.Context { return s.ctx }

// WorkContext returns the context for forwarding data, which outlasts the draining of the servers.
func (s *Servers) WorkContext() context.Context { return s.work }

// Memory returns the account of the component.
func (s *Servers) Memory() *memory.Account { return s.host.MemoryAccount() }

// Shutdown stops and drains the servers. It may be called without Start, and again.
func (s *Servers) Shutdown(context.Context) error {
	if s.cancel != nil {
		s.cancel()
		defer s.cancelWork()
	}
	s.running.Wait()
	return nil
}

func (s *Servers) listen(
	cfg listener.Config, tlsConfig *configtls.ServerConfig, protocols ...string,
) (*listener.Listener, error) {
	cfg.Memory = s.Memory()
	if tlsConfig != nil {
		cfg.Security = *tlsConfig

		var err error
		cfg.TLS, err = s.followTLS(*tlsConfig, protocols...)
		if err != nil {
			return nil, err
		}
	}

	return s.host.Sockets().Listen(s.ctx, cfg)
}

func convertAddress(a confignet.AddrConfig, server string) listener.Config {
	return listener.Config{Address: listener.Address{Network: string(a.Transport), Address: a.Endpoint, Server: server}}
}

func (s *Servers) logError(err error) {
	if err != nil {
		s.Telemetry.Logger.Error("the server has stopped", zap.Error(err))
	}
}

// ServeHTTP serves a handler, with the authentication, compression and limits of cfg.
func (s *Servers) ServeHTTP(
	cfg *confighttp.ServerConfig, handler http.Handler, options ...confighttp.ToServerOption,
) error {
	server, err := s.newHTTPServer(cfg, handler, options...)
	if err != nil {
		return err
	}

	l, err := s.listen(convertAddress(cfg.NetAddr, "http"), cfg.TLS.Get(), "h2", "http/1.1")
	if err != nil {
		return err
	}
	s.running.Go(func() { s.logError(listener.ServeHTTP(s.ctx, l, requestGrace, server)) })
	return nil
}

func (s *Servers) newHTTPServer(
	cfg *confighttp.ServerConfig, handler http.Handler, options ...confighttp.ToServerOption,
) (*http.Server, error) {
	limited := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = memory.LimitBody(w, r, findMaxBodyBytes(cfg))
		handler.ServeHTTP(w, r)
	})

	options = append(s.listDecoders(cfg), options...)
	server, err := cfg.ToServer(s.ctx, s.host.GetExtensions(), s.Telemetry, limited, options...)
	if err != nil {
		return nil, err
	}

	server.SetKeepAlivesEnabled(cfg.Keepalive.HasValue()) // the library always enables them
	return server, nil
}

// maxReadBuffer bounds read_buffer_size, which a burst of connections multiplies before the memory
// budget can measure it.
const maxReadBuffer = 64 << 10

// ServeGRPC serves methods, each of which must belong to a different service.
func (s *Servers) ServeGRPC(cfg *configgrpc.ServerConfig, methods ...Method) error {
	limited := *cfg
	limited.ReadBufferSize = min(cfg.ReadBufferSize, maxReadBuffer)
	limited.TLS = configgrpc.ServerConfig{}.TLS

	options, err := s.listCountingOptions(cfg.TLS.Get())
	if err != nil {
		return err
	}
	options = append(options,
		configgrpc.WithGrpcServerOption(grpc.MaxHeaderListSize(maxMetadataBytes)),
		configgrpc.WithGrpcServerOption(grpc.ForceServerCodecV2(rawCodec{})))

	server, err := limited.ToServer(s.ctx, s.host.GetExtensions(), s.Telemetry, options...)
	if err != nil {
		return err
	}

	l, err := s.listen(convertAddress(cfg.NetAddr, "grpc"), nil) // the server has its own TLS
	if err != nil {
		return err
	}

	for _, m := range methods {
		server.RegisterService(s.describeService(l, m, cfg.MaxRecvMsgSizeMiB<<20), nil)
	}

	s.running.Go(func() { _ = server.Serve(l) })
	s.running.Go(func() {
		defer l.Close()
		<-s.ctx.Done()
		defer time.AfterFunc(requestGrace, server.Stop).Stop()
		server.GracefulStop()
	})
	return nil
}

// ServeConnections calls serve for each connection. tlsConfig may be nil.
func (s *Servers) ServeConnections(cfg listener.Config, tlsConfig *configtls.ServerConfig, serve func(net.Conn)) error {
	l, err := s.listen(cfg, tlsConfig)
	if err != nil {
		return err
	}
	s.running.Go(func() { listener.ServeConnections(s.ctx, l, streamGrace, serve) })
	return nil
}

// ServePackets calls handle for each datagram.
func (s *Servers) ServePackets(
	cfg listener.PacketConfig, handle func(socket net.PacketConn, data []byte, from net.Addr),
) error {
	l, err := s.host.Sockets().ListenPacket(s.ctx, cfg)
	if err != nil {
		return err
	}

	s.running.Go(func() {
		s.logError(listener.ServePackets(s.ctx, l, func(data []byte, from net.Addr) { handle(l.Conn, data, from) }))
	})
	return nil
}

// CountMessage counts a datagram or a message of a connection as a request. err is the reason why
// it cannot be decoded, or nil.
func (s *Servers) CountMessage(from net.Addr, err error) {
	ledger := accounting.FromContext(s.ctx)
	if err == nil {
		ledger.AddForwarded(accounting.Requests, 1, nil)
	} else if s.ctx.Err() == nil {
		failure := accounting.Failure{Error: err.Error(), Example: fmt.Sprint("from ", from), Status: accounting.InvalidInput}
		ledger.AddFailed(accounting.Requests, 1, failure)
	}
}
