package otelserver

import (
	"cmp"
	"context"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/supervise"
)

const (
	arrivalWait            = time.Second      // for other messages to arrive first
	arrivalTimeout         = 30 * time.Second // while a message holds memory of the budget
	maxMetadataBytes       = 64 << 10
	defaultMaxMessageBytes = 4 << 20 // of gRPC
)

// A Method is a unary gRPC method with an empty response.
type Method struct {
	Name string // /service/method

	// Handle gets the encoded request and the reservation that holds it. It must not keep the
	// bytes. Its error is a status.
	Handle func(ctx context.Context, body []byte, reserved *memory.Reservation) error
}

// describeService returns the service of a method. It is declared as a stream, whose handler runs
// before the message is read: a unary handler would get it already buffered and decompressed.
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
			return ConvertError(err).Err()
		}
		if err := m.Handle(stream.Context(), body, &reserved); err != nil {
			return err
		}
		return stream.SendMsg(&rawMessage{})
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
	return &grpc.ServiceDesc{ServiceName: service, Streams: []grpc.StreamDesc{{StreamName: method, Handler: handle}}}
}

// receiveMessage reads a request. gRPC does not expose the length in advance, so the maximum size
// is reserved.
func (s *Servers) receiveMessage(stream grpc.ServerStream, maxBytes int) ([]byte, error) {
	reserved := s.Memory().ReserveForArrival()
	defer reserved.Release()
	waiting, cancel := context.WithTimeout(stream.Context(), arrivalWait)
	defer cancel()
	if err := reserved.Wait(waiting, int(min(int64(maxBytes), s.Memory().Limit()/8))); err != nil {
		return nil, ConvertError(err).Err()
	}
	var request rawMessage
	received := make(chan error, 1)
	if s.Memory().Limit() == memory.Unlimited {
		received <- stream.RecvMsg(&request)
	} else {
		supervise.NewGroup(s.ctx).Go(func() { received <- stream.RecvMsg(&request) }) // it ends with the stream
	}
	select {
	case err := <-received:
		return request.body, err
	case <-time.After(arrivalTimeout):
		return nil, status.Error(codes.Unavailable, "the message has not arrived within "+arrivalTimeout.String())
	}
}

var bodies memory.BufferPool

// A rawMessage is an encoded request, or an empty response.
type rawMessage struct{ body []byte }

// A rawCodec is the codec for *rawMessage.
type rawCodec struct{}

func (rawCodec) Name() string                         { return "proto" }
func (rawCodec) Marshal(any) (mem.BufferSlice, error) { return nil, nil }

func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	body := bodies.Get(data.Len())[:data.Len()]
	data.CopyTo(body)
	v.(*rawMessage).body = body
	return nil
}
