package servers

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
)

const (
	arrivalWait    = time.Second      // for other messages to arrive first
	arrivalTimeout = 30 * time.Second // while a message holds memory of the budget

	// firstPartBytes is the part of a message that is reserved before it has arrived. Each further
	// part is as large as all earlier ones.
	firstPartBytes = 256 << 10
)

// A messageReader is the stream of gRPC's transport. Unlike ServerStream.RecvMsg, it tells the length
// of a message before it buffers the message.
type messageReader interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// receiveMessage reads and decompresses a request.
func (s *Servers) receiveMessage(stream grpc.ServerStream, maxBytes int) ([]byte, error) {
	ctx := stream.Context()
	in, ok := grpc.ServerTransportStreamFromContext(ctx).(messageReader)
	if !ok {
		panic("BUG: this version of gRPC has another transport")
	}

	if s.Memory().Limit() == memory.Unlimited {
		return s.readMessage(ctx, in, maxBytes)
	}

	var body []byte
	received := make(chan error, 1)
	supervise.NewGroup(s.ctx).Go(func() { // it ends with the stream
		var err error
		body, err = s.readMessage(ctx, in, maxBytes)
		received <- err
	})

	select {
	case err := <-received:
		return body, err
	case <-time.After(arrivalTimeout):
		return nil, status.Error(codes.Unavailable, "the message has not arrived within "+arrivalTimeout.String())
	}
}

// readMessage is receiveMessage without a timeout. Its error is a status.
func (s *Servers) readMessage(ctx context.Context, in messageReader, maxBytes int) ([]byte, error) {
	var header [5]byte // whether the message is compressed, and its length
	if err := in.ReadMessageHeader(header[:]); err != nil {
		return nil, convertReadError(err)
	}

	length := int64(binary.BigEndian.Uint32(header[1:]))
	if length > int64(maxBytes) {
		return nil, status.Errorf(codes.ResourceExhausted,
			"grpc: received message larger than max (%d vs. %d)", length, maxBytes)
	}

	reserved := s.Memory().ReserveForArrival()
	defer reserved.Release()
	parts, err := readParts(ctx, in, int(length), &reserved)
	defer parts.Free()
	if err != nil {
		return nil, err
	}

	if isCompressed := header[0] != 0; isCompressed {
		return decompressMessage(parts, in.RecvCompress(), maxBytes, &reserved)
	}
	body := bodies.Get(parts.Len())[:parts.Len()]
	parts.CopyTo(body)
	return body, nil
}

// readParts reads length bytes. A sender that stalls holds about as much memory as it has sent.
func readParts(
	ctx context.Context, in messageReader, length int, reserved *memory.Reservation,
) (parts mem.BufferSlice, err error) {
	for done := 0; done < length; {
		size := min(length-done, max(firstPartBytes, done))
		waiting, cancel := context.WithTimeout(ctx, arrivalWait)
		err := reserved.Wait(waiting, size)
		cancel()
		if err != nil {
			return parts, otel.ConvertRequestError(err).Err()
		}

		part, err := in.Read(size)
		if err != nil {
			return parts, convertReadError(err)
		}
		parts = append(parts, part...)
		done += size
	}
	return parts, nil
}

func decompressMessage(parts mem.BufferSlice, name string, maxBytes int, reserved *memory.Reservation) ([]byte, error) {
	compressor := encoding.GetCompressor(name)
	if compressor == nil {
		return nil, status.Errorf(codes.Internal, "grpc: a message is compressed, but its encoding is %q", name)
	}

	compressed := parts.Reader()
	defer compressed.Close()
	r, err := compressor.Decompress(compressed)
	if closer, ok := r.(io.Closer); ok && err == nil {
		defer closer.Close()
	}

	var body []byte
	if err == nil {
		buffer := bodies.Get(min(4*parts.Len(), firstPartBytes))
		body, err = reserved.ReadInto(buffer, io.LimitReader(r, int64(maxBytes)+1), -1)
	}

	switch {
	case memory.IsExhausted(err):
		return nil, otel.ConvertRequestError(err).Err()
	case err != nil:
		return nil, status.Errorf(codes.Internal, "grpc: failed to decompress the message: %v", err)
	case len(body) > maxBytes:
		return nil, status.Errorf(codes.ResourceExhausted,
			"grpc: received message after decompression larger than max %d", maxBytes)
	}
	return body, nil
}

// convertReadError returns the status for an error of the transport.
func convertReadError(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return status.Error(codes.Internal, "the request has no complete message")
	}
	if _, isStatus := status.FromError(err); isStatus {
		return err
	}
	return status.Error(codes.Canceled, err.Error())
}
