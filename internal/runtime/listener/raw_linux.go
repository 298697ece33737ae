//go:build !race

package listener

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// A rawConn reads and writes with raw system calls, none of which blocks. An ordinary system call
// of an idle process wakes the runtime's monitor thread, which then polls every 20 µs until the
// request is done. Errors and deadlines are those of a net.TCPConn.
type rawConn struct {
	*net.TCPConn
	raw syscall.RawConn
}

// useRawCalls returns a rawConn for a TCP connection, and any other connection unchanged.
func useRawCalls(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}

	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	return &rawConn{tcp, raw}
}

func (c *rawConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return c.TCPConn.Read(p)
	}

	t := transfer{buffer: p}
	err := c.raw.Read(t.tryRead)
	if err == nil && t.errno == 0 && t.done == 0 {
		return 0, io.EOF
	}
	return t.done, c.convertError("read", err, t.errno)
}

func (c *rawConn) Write(p []byte) (int, error) {
	t := transfer{buffer: p}
	err := c.raw.Write(t.tryWrite)
	return t.done, c.convertError("write", err, t.errno)
}

// convertError returns the error of the poller, or else of the system call, for an operation.
func (c *rawConn) convertError(op string, err error, errno syscall.Errno) error {
	if opError, ok := errors.AsType[*net.OpError](err); ok {
		opError.Op = op
	}
	if err != nil || errno == 0 {
		return err
	}

	cause := os.NewSyscallError(op, errno)
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}

// A transfer is the state of one Read or Write. Its methods return false to be called again when the
// socket is ready.
type transfer struct {
	buffer []byte
	done   int // bytes
	errno  syscall.Errno
}

func (t *transfer) tryRead(fd uintptr) bool {
	t.call(syscall.SYS_READ, fd)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) tryWrite(fd uintptr) bool {
	for t.done < len(t.buffer) {
		t.call(syscall.SYS_WRITE, fd)
		if t.errno != 0 {
			break
		}
	}
	return t.errno != syscall.EAGAIN
}

// call makes a system call for the rest of the buffer, which must not be empty.
func (t *transfer) call(number, fd uintptr) {
	rest := t.buffer[t.done:]
	for {
		n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(&rest[0])), uintptr(len(rest)))
		if errno == syscall.EINTR {
			continue
		}

		t.errno = errno
		if errno == 0 {
			t.done += int(n)
		}
		return
	}
}
