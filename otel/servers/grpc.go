package servers

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
)

const (
	maxMetadataBytes       = 64 << 10
	defaultMaxMessageBytes = 4 << 20 // of gRPC
)

// A Method is a unary gRPC method.
type Method struct {
	Name string // /service/method

	// Handle gets the encoded request and the reservation that holds it. It must not keep the
	// bytes. It returns the encoded response, or a status.
	Handle func(ctx context.Context, body []byte, reserved *memory.Reservation) ([]byte, error)
}

// describeService returns the service of a method. It is declared as a stream, whose handler runs
// before the message is read: a unary handler would get it already buffered and decompressed.
// Without ServerStreams, gRPC would skip the interceptors that authenticate and describe the sender.
func (s *Servers) describeService(l *listener.Listener, m Method, maxBytes int) *grpc.ServiceDesc {
	serve := func(stream grpc.ServerStream) error {
		body, err := s.receiveMessage(stream, cmp.Or(maxBytes, defaultMaxMessageBytes))
		if err != nil {
			return err
		}
		defer bodies.Put(body)

		reserved := s.Memory().ReserveForRequest()
		defer reserved.Release()
		if err := reserved.Grow(len(body)); err != nil {
			return otel.ConvertRequestError(err).Err()
		}

		response, err := m.Handle(stream.Context(), body, &reserved)
		if err != nil {
			return err
		}
		return stream.SendMsg(response)
	}

	handle := func(_ any, stream grpc.ServerStream) error {
		err := l.AdmitRequest(func() error {
			return s.running.Supervisor().Call(func() error { return serve(stream) })
		})
		if err == listener.ErrBusy {
			return status.Error(codes.Unavailable, err.Error())
		}
		if p, ok := err.(*supervise.Panic); ok {
			return status.Error(codes.Internal, p.Error())
		}
		return err
	}

	service, method, _ := strings.Cut(m.Name[1:], "/")
	return &grpc.ServiceDesc{
		ServiceName: service,
		Streams:     []grpc.StreamDesc{{StreamName: method, Handler: handle, ServerStreams: true}},
	}
}

var bodies memory.BufferPool

// A rawCodec passes encoded responses on. Requests are read without a codec.
type rawCodec struct{}

func (rawCodec) Name() string { return "proto" }
func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}
func (rawCodec) Unmarshal(mem.BufferSlice, any) error { return nil }
