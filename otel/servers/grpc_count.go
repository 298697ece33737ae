package servers

import (
	"context"
	"fmt"
	"net"
	"strings"

	"go.opentelemetry.io/collector/config/configgrpc"
	"go.opentelemetry.io/collector/config/configtls"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
)

// listCountingOptions returns the options with which a server counts its requests and handshakes.
// They include the credentials for tlsConfig, unless it is nil.
func (s *Servers) listCountingOptions(tlsConfig *configtls.ServerConfig) ([]configgrpc.ToServerOption, error) {
	ledger := accounting.FromContext(s.ctx)
	options := []configgrpc.ToServerOption{
		configgrpc.WithGrpcServerOption(grpc.StatsHandler(requestCounter{ledger})),
		configgrpc.WithGrpcServerOption(grpc.UnknownServiceHandler(rejectUnknown)),
	}
	if tlsConfig == nil {
		return options, nil
	}

	current, err := s.followTLS(*tlsConfig, "h2")
	if err != nil {
		return nil, err
	}

	counted := handshakeCounter{credentials.NewTLS(current()), ledger}
	return append(options, configgrpc.WithGrpcServerOption(grpc.Creds(counted))), nil
}

// A handshakeCounter counts the TLS handshakes that fail.
type handshakeCounter struct {
	credentials.TransportCredentials
	ledger *accounting.Ledger
}

func (c handshakeCounter) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	listener.CountHandshake(c.ledger, raw.RemoteAddr(), err)
	return conn, info, err
}

// A requestCounter counts gRPC requests. As a stats.Handler it also sees requests that fail
// authentication.
type requestCounter struct{ ledger *accounting.Ledger }

type methodKey struct{}

func (requestCounter) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (requestCounter) HandleConn(context.Context, stats.ConnStats)                       {}

func (requestCounter) TagRPC(ctx context.Context, info *stats.RPCTagInfo) context.Context {
	return context.WithValue(ctx, methodKey{}, info.FullMethodName)
}

func (c requestCounter) HandleRPC(ctx context.Context, event stats.RPCStats) {
	end, ok := event.(*stats.End)
	if !ok {
		return
	}

	method, _ := ctx.Value(methodKey{}).(string)
	switch s := status.Convert(end.Error); {
	case end.Error == nil:
		c.ledger.AddForwarded(accounting.Requests, 1, nil)
	case strings.HasPrefix(method, "/grpc."), s.Code() == codes.Canceled: // health checks, and senders that stop
	default:
		f := accounting.Failure{
			Error:   fmt.Sprintf("gRPC %s: %s", s.Code(), s.Message()),
			Subject: fmt.Sprintf("%.100s", method),
			Status:  int(s.Code()),
		}
		if sender, ok := peer.FromContext(ctx); ok {
			f.Example = "from " + sender.Addr.String()
		}
		c.ledger.AddFailed(accounting.Requests, 1, f)
	}
}

// rejectUnknown replaces gRPC's own rejection of an unknown method, which no stats.Handler sees.
func rejectUnknown(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented,
		"unknown service or method %.200s; the receiver may have no output for this signal", method)
}
