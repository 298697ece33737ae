package syslog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/memory"
)

// Bounds of connections.
const (
	firstBuffer   = 16 << 10  // bytes of one that sends little
	largeBuffer   = 512 << 10 // of one that sends more than is read at a time
	handshakeTime = 10 * time.Second
)

// serveTCP serves connections until ctx is done. work bounds the appending of their lines.
func (l *Listener) serveTCP(ctx, work context.Context) error {
	cfg := listener.Config{Address: l.Address(), OneWay: true, Memory: l.cfg.Memory, Report: l.reportAccept}
	if l.cfg.TLS != nil {
		cfg.TLS = listener.ReloadTLS(l.cfg.TLS)
	}
	socket, err := l.cfg.Sockets.Listen(ctx, cfg)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.report(func(s *Status) { *s = Status{Address: socket.Addr().String(), Ready: true} })
	listener.ServeConnections(ctx, socket, l.cfg.Grace, func(conn net.Conn) {
		if l.finishHandshake(ctx, conn) {
			l.readConnection(work, conn)
		}
	})
	return nil
}

func (l *Listener) reportAccept(err error) {
	l.report(func(s *Status) {
		if s.Problem = ""; err != nil {
			s.Problem = err.Error()
		}
	})
}

// finishHandshake reports whether a connection can be read.
func (l *Listener) finishHandshake(ctx context.Context, conn net.Conn) bool {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	err := secure.HandshakeContext(ctx)
	if err != nil {
		level := slog.LevelWarn
		if errors.Is(err, io.EOF) { // a probe of the port
			level = slog.LevelDebug
		}
		l.cfg.Log.Log(ctx, level, "cannot take a syslog connection", "from", conn.RemoteAddr(), "err", err)
	}
	return err == nil
}

// readConnection forwards the messages of one connection.
func (l *Listener) readConnection(work context.Context, conn net.Conn) {
	reserved := l.cfg.Memory.ReserveForConnection()
	defer reserved.Release()
	in := l.intake()
	defer in.end()
	in.begin()
	if from, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		in.peer.addr = address(from.IP)
	}
	fr := frames{max: l.cfg.MaxMessage, raw: l.cfg.Format.Kind == Raw, end: l.cfg.Format.end()}
	buf, n := make([]byte, firstBuffer), 0
	for last := false; !last; {
		if l.cfg.Idle > 0 {
			_ = conn.SetReadDeadline(time.Now().Add(l.cfg.Idle))
		}
		got, err := conn.Read(buf[n:])
		n, last = n+got, err != nil
		in.begin()
		if in.state.needs.name && in.peer.name == "" {
			in.peer.name = l.cfg.Names.find(work, in.peer.addr)[0]
		}
		rest := in.cut(&fr, buf[:n], last)
		if in.flush(work) != nil {
			return
		}
		if buf, n = l.resizeBuffer(work, buf, rest, n == len(buf), &reserved); buf == nil {
			l.cfg.Metrics.lost.Inc()
			return
		}
	}
}

// cut adds the messages that b holds, and returns what is left of it.
func (in *intake) cut(fr *frames, b []byte, last bool) []byte {
	for {
		one := fr.next(b, last)
		if one.bytes == 0 {
			return b
		}
		if one.found {
			in.add(one.message, one.cut)
		}
		b = b[one.bytes:]
	}
}

// resizeBuffer returns a buffer that begins with rest, a part of buf, and the length of rest. The
// buffer grows while reads fill it and memory is free, and shrinks when little arrives. It is nil
// if one message needs more memory than is free.
func (l *Listener) resizeBuffer(ctx context.Context, buf, rest []byte, full bool, reserved *memory.Reservation) ([]byte, int) {
	size := len(buf)
	// A message may begin with its length, and one byte tells that it goes on.
	if most := max(largeBuffer, l.cfg.MaxMessage+16); full && size < most {
		size = min(2*size, most)
	} else if !full && len(rest) < firstBuffer/2 {
		size = firstBuffer
	}
	growth := size - len(buf)
	switch {
	case growth < 0:
		reserved.Shrink(-growth)
	case len(rest) == len(buf): // one message needs it, and MaxMessage bounds that
		if listener.ReserveLine(ctx, reserved, growth) != nil {
			return nil, 0
		}
	case growth == 0 || reserved.Grow(growth) != nil:
		return buf, copy(buf, rest)
	}
	next := make([]byte, size)
	return next, copy(next, rest)
}

// address returns ip in its shortest form.
func address(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}
