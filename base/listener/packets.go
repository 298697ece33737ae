package listener

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	maxPacketBytes  = 256 << 10 // more than UDP and the default of Unix sockets allow
	maxQueuePackets = 100_000
	maxQueueBytes   = 16 << 20
)

// PacketConfig describes a socket for datagrams.
type PacketConfig struct {
	Address    Address
	ReadBuffer int         // bytes in the kernel, which may grant fewer; 0: its default
	Mode       fs.FileMode // of a Unix socket
	Queue      int         // datagrams that wait for a worker; they also have a limit in bytes
	Workers    int         // goroutines that call the handler; 0: one
}

// A PacketListener is a socket for datagrams.
type PacketListener struct {
	Conn net.PacketConn // a *net.UDPConn or a *net.UnixConn
	cfg  PacketConfig
	ref  *socketRef
	stop func() bool
}

// ListenPacket returns a PacketListener for an address, whose socket may be open already. Soon after
// ctx is done, reads fail with os.ErrDeadlineExceeded.
func (s *Sockets) ListenPacket(ctx context.Context, cfg PacketConfig) (*PacketListener, error) {
	a := cfg.Address
	open := func() (net.PacketConn, error) { return new(net.ListenConfig).ListenPacket(ctx, a.Network, a.Address) }
	conn, ref, err := acquireSocket(s, a, open, net.FilePacketConn)
	if err != nil {
		return nil, err
	}

	l := &PacketListener{Conn: conn, cfg: cfg, ref: ref}
	l.stop = context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(ref.drainDeadline()) })

	if cfg.ReadBuffer > 0 {
		_ = conn.(interface{ SetReadBuffer(int) error }).SetReadBuffer(cfg.ReadBuffer)
	}
	if a.isPath() {
		if err := os.Chmod(a.Address, cfg.Mode); err != nil {
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

// Close ends this server's use of the socket. It may be called again.
func (l *PacketListener) Close() {
	l.stop()
	l.Conn.Close()
	l.ref.release()
}

// A packet is a datagram with its sender.
type packet struct {
	data []byte
	from net.Addr
}

// ServePackets calls handle for each datagram, which it may keep, until the context of l is done.
// While the queue is full, the kernel keeps as many as it can. The function closes l.
func ServePackets(ctx context.Context, l *PacketListener, handle func(data []byte, from net.Addr)) error {
	queue := make(chan packet, min(max(l.cfg.Queue, 0), maxQueuePackets))
	queueBytes := semaphore.NewWeighted(maxQueueBytes)
	workers := supervise.NewGroup(ctx)
	defer l.Close() // last, since a handler may respond
	defer workers.Wait()
	defer close(queue)

	for range max(l.cfg.Workers, 1) {
		workers.Go(func() {
			for p := range queue {
				callWithRecover(ctx, func() { handle(p.data, p.from) })
				queueBytes.Release(int64(len(p.data)))
			}
		})
	}

	buf := make([]byte, maxPacketBytes)
	for {
		n, from, err := l.Conn.ReadFrom(buf)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("read datagrams: %w", err)
		case err != nil: // such as an ICMP error for an earlier response
			time.Sleep(acceptBackoff)
			continue
		}

		_ = queueBytes.Acquire(context.Background(), int64(n))
		queue <- packet{bytes.Clone(buf[:n]), from}
	}
}
