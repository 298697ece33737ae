package otel

import (
	"context"
	"strings"

	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"google.golang.org/grpc"

	"github.com/divvy-collector/divvy/otel/wire"
)

// describeService returns the gRPC service of a signal. The library's own service would decode a
// request before its size is checked, and before its sender is authenticated.
func (in *intake) describeService(signal wire.Signal, report *receiverhelper.ObsReport) *grpc.ServiceDesc {
	consume := func(ctx context.Context, request any) (any, error) {
		reserved := in.memory.ReserveForRequest()
		defer reserved.Release()
		body := request.(*rawMessage).body
		if err := reserved.Grow(len(body)); err != nil {
			return nil, convertError(err).Err()
		}
		return &rawMessage{}, in.consume(ctx, encodedRequest{signal: signal, body: body, report: report}, &reserved)
	}
	handle := func(server any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := &rawMessage{}
		if err := decode(request); err != nil {
			return nil, err
		}
		if intercept == nil {
			return consume(ctx, request)
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{Server: server, FullMethod: signal.Method()}, consume)
	}
	service, method, _ := strings.Cut(signal.Method()[1:], "/")
	return &grpc.ServiceDesc{ServiceName: service, Methods: []grpc.MethodDesc{{MethodName: method, Handler: handle}}}
}

// A rawMessage is an encoded message. Its methods are those that the codec of pdata calls.
type rawMessage struct{ body []byte }

func (m *rawMessage) SizeProto() int            { return len(m.body) }
func (m *rawMessage) MarshalProto(b []byte) int { return copy(b, m.body) }

func (m *rawMessage) UnmarshalProto(b []byte) error {
	m.body = append(m.body, b...) // the codec reuses b
	return nil
}
