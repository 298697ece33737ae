package otelserver

import (
	"io"
	"net"
	"syscall"

	"google.golang.org/grpc/mem"
)

// maxReadBuffer bounds read_buffer_size, which a burst of connections multiplies before the memory
// budget can measure it.
const maxReadBuffer = 64 << 10

// A grpcListener returns connections that hold no read buffer while they are idle. gRPC does that
// by itself only for connections that are not wrapped.
type grpcListener struct{ net.Listener }

func (l grpcListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return conn, nil
	}
	return &grpcConn{conn, raw}, nil
}

type grpcConn struct {
	net.Conn
	raw syscall.RawConn
}

// ReadOnReady is the method that gRPC looks for. It takes a buffer only when there is data.
func (c *grpcConn) ReadOnReady(size int, pool mem.BufferPool) (buf *[]byte, n int, err error) {
	failed := c.raw.Read(func(fd uintptr) bool {
		buf = pool.Get(size)
		n, err = syscall.Read(int(fd), *buf)
		for err == syscall.EINTR {
			n, err = syscall.Read(int(fd), *buf)
		}

		if n <= 0 {
			pool.Put(buf)
			buf = nil
			n = 0
		}
		return err != syscall.EAGAIN
	})

	switch {
	case failed != nil:
		return nil, 0, failed
	case n == 0 && err == nil:
		return nil, 0, io.EOF
	}
	return buf, n, err
}
