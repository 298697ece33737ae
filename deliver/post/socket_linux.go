package post

import (
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A socket makes raw system calls that bypass the scheduler, since none of them blocks; the
// runtime's poller does the waiting. The methods respect the connection's deadlines.
type socket struct {
	conn net.Conn
	raw  syscall.RawConn

	// State of the current call:
	out  *[2][]byte
	in   []byte
	wait bool
	n    int
	err  error

	tryWrite, tryRead, tryPeek func(fd uintptr) bool
}

// newSocket returns the socket of nc, or nil if nc is not a TCP connection.
func newSocket(nc net.Conn) *socket {
	sc, ok := nc.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}

	s := &socket{conn: nc, raw: raw}
	s.tryWrite = s.writeNow
	s.tryRead = s.readNow
	s.tryPeek = s.peekNow
	return s
}

// write writes out and removes the written bytes from it. Unless wait is set, it returns once the
// socket is full.
func (s *socket) write(out *[2][]byte, wait bool) error {
	s.out = out
	s.wait = wait
	s.err = nil

	err := s.raw.Write(s.tryWrite)
	s.out = nil
	return s.wrapError("write", err)
}

// read reads at least a byte into in. n is 0 at the end of the connection.
func (s *socket) read(in []byte) (n int, err error) {
	s.in = in
	s.n = 0
	s.err = nil

	err = s.raw.Read(s.tryRead)
	s.in = nil
	return s.n, s.wrapError("read", err)
}

// isReadable reports whether a read would return at once, with data, EOF or a timeout.
func (s *socket) isReadable() bool {
	s.n = 0
	s.err = nil

	err := s.raw.Read(s.tryPeek)
	return err != nil || s.err != syscall.EAGAIN
}

// sendQuickAck acknowledges received data immediately. Some servers write the head and body of a
// response separately, and their kernel holds back the body until the ACK, which would be delayed
// by 40 ms.
func (s *socket) sendQuickAck() {
	_ = s.raw.Control(func(fd uintptr) { // a failure only delays the response
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1)
	})
}

// wrapError wraps the poller's err, or else the error of the system call, in a net.OpError.
func (s *socket) wrapError(op string, err error) error {
	if err == nil && s.err != nil {
		err = os.NewSyscallError(op, s.err)
	}
	if err == nil {
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: s.conn.LocalAddr(), Addr: s.conn.RemoteAddr(), Err: err}
}

// writeNow writes until the socket is full. It returns false to be called again when the socket is
// writable.
func (s *socket) writeNow(fd uintptr) bool {
	for len(s.out[0])+len(s.out[1]) > 0 {
		n, errno := writev(fd, s.out)
		switch errno {
		case 0:
			for i, b := range s.out {
				cut := min(n, len(b))
				s.out[i] = b[cut:]
				n -= cut
			}
		case syscall.EINTR:
		case syscall.EAGAIN:
			return !s.wait
		default:
			s.err = errno
			return true
		}
	}
	return true
}

// writev writes out with one system call.
func writev(fd uintptr, out *[2][]byte) (n int, errno syscall.Errno) {
	var list [2]unix.Iovec
	count := 0
	for _, b := range out {
		if len(b) > 0 {
			list[count].Base = &b[0]
			list[count].SetLen(len(b))
			count++
		}
	}

	r, _, errno := syscall.RawSyscall(unix.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&list[0])), uintptr(count))
	return int(r), errno
}

// readNow reads the available bytes. It returns false to be called again when the socket is
// readable.
func (s *socket) readNow(fd uintptr) bool {
	n, errno := recv(fd, s.in, 0)
	if errno == syscall.EAGAIN {
		return false
	}

	s.n = n
	s.setError(errno)
	return true
}

// peekNow checks for data without consuming it.
func (s *socket) peekNow(fd uintptr) bool {
	var b [1]byte
	_, errno := recv(fd, b[:], unix.MSG_PEEK)
	s.setError(errno)
	return true
}

// setError stores errno unless it is 0.
func (s *socket) setError(errno syscall.Errno) {
	if errno != 0 {
		s.err = errno
	}
}

// recv receives into b, which is not empty.
func recv(fd uintptr, b []byte, flags uintptr) (n int, errno syscall.Errno) {
	for {
		r, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags, 0, 0)
		switch errno {
		case 0:
			return int(r), 0
		case syscall.EINTR:
		default:
			return 0, errno
		}
	}
}
