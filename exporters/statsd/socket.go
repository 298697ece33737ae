package statsd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
)

// A Socket is an address on which to receive lines.
type Socket struct {
	Network string // udp, tcp or unixgram
	Address string
	Mode    fs.FileMode // of a unixgram socket
}

const (
	maxLineBytes = 64 << 10 // over TCP
	drainTimeout = time.Second
)

// A socketServer reads the lines of one socket.
type socketServer struct {
	receiver *Receiver
	socket   Socket
}

// Address implements listener.Server.
func (s socketServer) Address() listener.Address {
	return listener.Address{Network: s.socket.Network, Address: s.socket.Address}
}

// Run implements listener.Server.
func (s socketServer) Run(ctx context.Context) {
	defer s.receiver.setProblem(s.socket, nil)
	if s.socket.Network == "tcp" {
		s.receiver.waitForUDP(ctx)
	}
	listener.Retry(ctx, func() error { return s.serve(ctx) }, func(err error) {
		s.receiver.setProblem(s.socket, fmt.Errorf("listen at %s %s: %w", s.socket.Network, s.socket.Address, err))
	})
}

// HasStarted reports whether Run has tried to open each socket.
func (r *Receiver) HasStarted() bool { return r.sockets.HasStarted() }

// waitForUDP waits for the first attempt to open the UDP socket, if there is one. A sender or a
// probe that reaches the TCP port can then rely on both.
func (r *Receiver) waitForUDP(ctx context.Context) {
	for {
		servers, changed := r.servers.Get()
		if !slices.ContainsFunc(servers, func(s socketServer) bool { return s.socket.Network == "udp" }) {
			return
		}

		select {
		case <-changed:
		case <-r.udpAttempted:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (s socketServer) serve(ctx context.Context) error {
	r := s.receiver
	settings := s.receiver.loadSettings()
	if s.socket.Network == "tcp" {
		cfg := listener.Config{Address: s.Address(), OneWay: true, PassesOn: true, Memory: settings.Memory}
		l, err := r.sockets.Listen(ctx, cfg)
		if err == nil {
			r.setProblem(s.socket, nil)
			listener.ServeConnections(ctx, l, drainTimeout, func(c net.Conn) { r.readConnection(ctx, c) })
		}
		return err
	}

	l, err := r.sockets.ListenPacket(ctx, listener.PacketConfig{
		Address: s.Address(), ReadBuffer: settings.ReadBuffer, Mode: s.socket.Mode, Queue: settings.Queue,
	})
	if s.socket.Network == "udp" {
		r.markUDPAttempted()
	}
	if err != nil {
		return err
	}

	if socket, ok := l.Conn.(*net.UDPConn); ok {
		r.udp.Store(socket)
	}
	r.setProblem(s.socket, nil)

	packets := r.stats.packets
	if s.socket.Network == "unixgram" {
		packets = r.stats.unixPackets
	}
	return listener.ServePackets(ctx, l, func(data []byte, _ net.Addr) {
		packets.Inc()
		r.handlePacket(string(data))
	})
}

// readConnection handles the lines of a TCP connection.
func (r *Receiver) readConnection(ctx context.Context, c net.Conn) {
	reserved := r.loadSettings().Memory.ReserveForConnection()
	defer reserved.Release()

	r.stats.connections.Inc()
	split := listener.SkipLongLines(bufio.ScanLines, maxLineBytes, func() {
		r.stats.tooLong.Inc()
		r.Ledger.AddFailed(accounting.Lines, 1, accounting.Failure{Error: "the line is longer than 64 KiB"})
	})

	lines := bufio.NewScanner(c)
	lines.Buffer(nil, maxLineBytes)
	lines.Split(listener.ReserveLines(ctx, &reserved, listener.PassOnLines(c, split)))

	for lines.Scan() {
		r.handleLine(lines.Text())
	}

	if lines.Err() != nil && ctx.Err() == nil {
		r.stats.readErrors.Inc()
	}
}

// setProblem records why a socket is not open; nil clears the problem. The zero Socket stands for
// the relay.
func (r *Receiver) setProblem(s Socket, err error) {
	r.mu.Lock()
	changed := fmt.Sprint(err) != fmt.Sprint(r.problems[s])
	r.problems[s] = err
	if err == nil {
		delete(r.problems, s)
	}
	if changed {
		r.since = time.Now()
	}
	r.mu.Unlock()

	if changed && err != nil {
		r.log.Error("cannot receive all lines; trying again", "err", err)
	}
}

// Problem returns the errors of the sockets and the relay that cannot be opened, and the time of
// their last change.
func (r *Receiver) Problem() (time.Time, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	errs := slices.SortedFunc(maps.Values(r.problems), func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
	return r.since, errors.Join(errs...)
}
