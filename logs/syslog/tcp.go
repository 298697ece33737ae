package syslog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
)

// Limits of a connection.
const (
	initialBuffer    = 16 << 10  // bytes, for a slow sender
	largeBuffer      = 512 << 10 // bytes, for a sender that keeps filling the buffer
	handshakeTimeout = 10 * time.Second
)

// serveTCP serves connections until ctx is done. graceCtx bounds the forwarding of their lines.
func (l *Listener) serveTCP(ctx, graceCtx context.Context) error {
	cfg := listener.Config{
		Address:  l.Address(),
		OneWay:   true,
		PassesOn: true,
		Memory:   l.cfg.Memory,
		Report:   l.reportAccept,
	}
	if l.cfg.TLS != nil {
		cfg.TLS = listener.ReloadTLS(l.cfg.TLS, l.cfg.Log.Warn)
		cfg.Security = l.cfg.TLSSettings
	}
	socket, err := l.cfg.Sockets.Listen(ctx, cfg)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	l.updateStatus(func(s *Status) { *s = Status{Address: socket.Addr().String(), Ready: true} })

	listener.ServeConnections(ctx, socket, l.cfg.Grace, func(conn net.Conn) {
		if l.finishHandshake(ctx, conn) {
			l.readConnection(graceCtx, conn)
		}
	})
	return nil
}

func (l *Listener) reportAccept(err error) {
	l.updateStatus(func(s *Status) {
		s.Problem = ""
		if err != nil {
			s.Problem = err.Error()
		}
	})
}

// finishHandshake reports whether a connection can be read.
func (l *Listener) finishHandshake(ctx context.Context, conn net.Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	err := listener.Handshake(ctx, conn)
	if err != nil {
		level := slog.LevelWarn
		if errors.Is(err, io.EOF) { // a probe of the port
			level = slog.LevelDebug
		}
		l.cfg.Log.Log(ctx, level, "cannot accept a syslog connection", "from", conn.RemoteAddr(), "err", err)
	}
	return err == nil
}

// readConnection forwards the messages of one connection.
func (l *Listener) readConnection(graceCtx context.Context, conn net.Conn) {
	reserved := l.cfg.Memory.ReserveForConnection()
	defer reserved.Release()

	batch := l.newBatchBuilder()
	defer batch.releaseTable()
	batch.startBatch()
	if from, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		batch.peer.addr = toAddr(from.IP)
	}

	fr := framer{max: l.cfg.MaxMessage, raw: l.cfg.Format.Kind == Raw, delimiter: l.cfg.Format.delimiter()}
	buf := make([]byte, initialBuffer)
	n := 0
	for atEOF := false; !atEOF; {
		if l.cfg.Idle > 0 {
			_ = conn.SetReadDeadline(time.Now().Add(l.cfg.Idle))
		}
		got, err := conn.Read(buf[n:])
		if errors.Is(err, listener.ErrReplaced) {
			listener.PassOn(conn, buf[:n])
			return
		}
		n += got
		atEOF = err != nil

		batch.startBatch()
		if batch.state.usage.name && batch.peer.name == "" {
			batch.peer.name = l.cfg.Names.resolveAddrs(graceCtx, batch.peer.addr)[0]
		}
		rest := batch.addFrames(&fr, buf[:n], atEOF)
		if batch.flush(graceCtx) != nil {
			return
		}

		buf, n = l.resizeBuffer(graceCtx, buf, rest, n == len(buf), &reserved)
		if buf == nil {
			l.cfg.Metrics.lost.Inc()
			return
		}
	}
}

// addFrames adds the complete messages in b, and returns the remaining bytes.
func (in *batchBuilder) addFrames(fr *framer, b []byte, atEOF bool) []byte {
	for {
		one := fr.nextFrame(b, atEOF)
		if one.advance == 0 {
			return b
		}
		if one.found {
			in.addMessage(one.message, one.truncated)
		}
		b = b[one.advance:]
	}
}

// resizeBuffer returns a buffer that begins with rest, a part of buf, and the length of rest. The
// buffer grows while reads fill it and memory is free, and shrinks when little arrives. It is nil
// if one message needs more memory than is free.
func (l *Listener) resizeBuffer(
	ctx context.Context, buf, rest []byte, full bool, reserved *memory.Reservation,
) ([]byte, int) {
	size := len(buf)
	// Leave room for a length prefix, and for one more byte to detect an oversized message.
	if limit := max(largeBuffer, l.cfg.MaxMessage+16); full && size < limit {
		size = min(2*size, limit)
	} else if !full && len(rest) < initialBuffer/2 {
		size = initialBuffer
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

// toAddr returns ip in its shortest form.
func toAddr(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}
