// Package relay puts a validated connection between a server and a client library that accepts
// no dialer. The library connects to a port on loopback, and the relay connects to the server.
//
// Other processes can reach that port, and the relay may hold credentials. The Redis relay
// therefore requires a random password, and the Memcached relay forwards only requests for
// statistics.
package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// Margin is the time by which the timeout of a library must exceed that of its relay, so that the
// library reports the relay's error about the server.
const Margin = time.Second

// A DialFunc connects to a server.
type DialFunc func(ctx context.Context) (net.Conn, error)

// Dial connects to a server, with TLS unless config is nil.
func Dial(ctx context.Context, network, address string, config *tls.Config) (net.Conn, error) {
	if config == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	return (&tls.Dialer{Config: config}).DialContext(ctx, network, address)
}

// listen calls serve for each client of a new port, until ctx is done. It returns the address.
func listen(ctx context.Context, group *supervise.Group, serve func(client net.Conn)) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	group.Go(func() {
		for {
			client, err := listener.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err != nil { // such as too many open files
				time.Sleep(100 * time.Millisecond)
				continue
			}
			group.Go(func() {
				defer closeWith(ctx, client)()
				serve(client)
			})
		}
	})
	return listener.Addr().String(), nil
}

// closeWith closes c when ctx is done or the result is called.
func closeWith(ctx context.Context, c io.Closer) func() {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	return func() {
		stop()
		_ = c.Close()
	}
}

// writeError sends err as the error line of a text protocol. The line lacks the local port,
// because it may become a label.
func writeError(client net.Conn, prefix string, err error) {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		op.Source = nil
	}
	_, _ = io.WriteString(client, prefix+strings.NewReplacer("\r", " ", "\n", " ").Replace(err.Error())+"\r\n")
}
