// Package listener opens and serves the sockets of all components, and reads HTTP requests within
// their limits.
//
//	Follow ─► Retry ─► Sockets.Listen ───────► ServeHTTP, ServeConnections
//	                   Sockets.ListenPacket ─► ServePackets
//
// Follow runs a server for each address of the configuration, and Retry waits for a busy port.
// Each server has its own descriptor of a socket. During a reload the old and the new server
// therefore share the socket, and the kernel keeps connections and datagrams between the two.
// ServeConnections also passes its open connections to the new server.
//
// Invariant: an address that stays in the configuration refuses no connection.
// Invariant: connections and queued datagrams are bounded, and a panic while one of them is served
// affects no other.
package listener

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// An Address names a socket.
type Address struct {
	Network string // as for net.Listen or net.ListenPacket
	Address string
	Server  string // distinguishes servers of one component, which must not share a socket by mistake
}

func (a Address) isPath() bool { return strings.HasPrefix(a.Network, "unix") }

func (a Address) port() string { return a.Address[strings.LastIndexByte(a.Address, ':')+1:] }

// ErrOwnPort is returned when the component itself holds the port, under another address.
var ErrOwnPort = errors.New("the port is still in use by this component")

// Sockets holds the open sockets of one component. The zero value is ready, and is safe for
// concurrent use.
type Sockets struct {
	mu     sync.Mutex
	open   map[Address]*socket
	retain func(Address) bool // nil: none

	untried map[Address]bool // initial addresses that no server has tried to open yet; nil until Follow runs
}

// A socket is open while it has users or is retained.
type socket struct {
	file  *os.File // servers get duplicates of it
	users int

	left    []*stream     // by a server for its successor
	hasLeft chan struct{} // closed and replaced when left grows
}

// Retain keeps the sockets for which keep returns true open while they have no server. It replaces
// the last choice; nil keeps none.
func (s *Sockets) Retain(keep func(Address) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.retain = keep
	for a := range s.open {
		if !s.isRetainedLocked(a) {
			s.closeIfUnusedLocked(a)
		}
	}
}

// HasStarted reports whether each of the first servers of Follow has tried to open its socket.
func (s *Sockets) HasStarted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.untried != nil && len(s.untried) == 0
}

// expectFirst records the addresses that HasStarted waits for. Later calls have no effect.
func (s *Sockets) expectFirst(addresses map[Address]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.untried == nil {
		s.untried = maps.Clone(addresses)
	}
}

func (s *Sockets) isRetainedLocked(a Address) bool { return s.retain != nil && s.retain(a) }

func (s *Sockets) closeIfUnusedLocked(a Address) {
	if s.open[a].users > 0 {
		return
	}

	for _, c := range s.open[a].left {
		c.raw.Close()
	}
	s.open[a].file.Close()
	delete(s.open, a)
	if a.isPath() {
		os.Remove(a.Address)
	}
}

// A socketRef is one server's reference to a shared socket.
type socketRef struct {
	sockets *Sockets
	address Address
	once    sync.Once
}

func (r *socketRef) release() {
	r.once.Do(func() {
		s := r.sockets
		s.mu.Lock()
		defer s.mu.Unlock()

		s.open[r.address].users--
		if !s.isRetainedLocked(r.address) {
			s.closeIfUnusedLocked(r.address)
		}
	})
}

// hasSuccessor reports whether another server reads the socket, now or soon.
func (r *socketRef) hasSuccessor() bool {
	s := r.sockets
	s.mu.Lock()
	defer s.mu.Unlock()

	open := s.open[r.address]
	if open == nil {
		return false
	}
	return open.users > 1 || s.isRetainedLocked(r.address)
}

// acquireSocket returns a duplicate of the socket at an address, which it opens if necessary.
func acquireSocket[T io.Closer](
	s *Sockets, a Address, open func() (T, error), duplicate func(*os.File) (T, error),
) (T, *socketRef, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.untried, a)
	if s.open[a] == nil {
		if err := s.openLocked(a, func() (io.Closer, error) { return open() }); err != nil {
			var none T
			return none, nil, err
		}
	}

	conn, err := duplicate(s.open[a].file)
	if err != nil {
		s.closeIfUnusedLocked(a)
		return conn, nil, err
	}
	s.open[a].users++
	return conn, &socketRef{sockets: s, address: a}, nil
}

// openLocked opens the socket at a. If another socket of the component has the port, it closes that
// socket and retries, or returns ErrOwnPort if the socket is in use.
func (s *Sockets) openLocked(a Address, open func() (io.Closer, error)) error {
	if a.isPath() {
		removeDeadSocket(a)
	}

	conn, err := open()
	for other := range s.open {
		if errors.Is(err, syscall.EADDRINUSE) && other.Network == a.Network && other.port() == a.port() {
			s.closeIfUnusedLocked(other)
			if s.open[other] != nil {
				return fmt.Errorf("%w: %w", ErrOwnPort, err)
			}
			conn, err = open()
		}
	}
	if err != nil {
		return err
	}
	defer conn.Close()

	if l, ok := conn.(*net.UnixListener); ok {
		l.SetUnlinkOnClose(false)
	}
	file, err := duplicateSocket(conn.(syscall.Conn), a.Address)
	if err != nil {
		return err
	}

	if s.open == nil {
		s.open = map[Address]*socket{}
	}
	s.open[a] = &socket{file: file, hasLeft: make(chan struct{})}
	return nil
}

// duplicateSocket returns a file for a socket. The method File is not used, because duplicating its result
// switches the socket to blocking mode while another server may be reading it.
func duplicateSocket(conn syscall.Conn, name string) (*os.File, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}

	var fd int
	failed := raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	if failed != nil || err != nil {
		return nil, errors.Join(failed, err)
	}

	// NewFile would add a descriptor in non-blocking mode to the poller, which costs a wake-up for each event.
	if err = unix.SetNonblock(fd, false); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// removeDeadSocket removes the file of a socket that a killed process has left.
func removeDeadSocket(a Address) {
	if info, err := os.Lstat(a.Address); err != nil || info.Mode()&os.ModeSocket == 0 {
		return
	}

	conn, err := new(net.Dialer).DialContext(context.Background(), a.Network, a.Address)
	if err == nil {
		conn.Close()
	} else if errors.Is(err, syscall.ECONNREFUSED) {
		os.Remove(a.Address)
	}
}
