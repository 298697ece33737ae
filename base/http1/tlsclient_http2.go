package http1

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"
)

// A DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// NewHTTP2Dialer returns the DialTLSContext of a transport for HTTP/2. If roots is not nil, each connection gets
// its authorities from there: a tls.Config has no callback for them. timeout limits the handshake.
func NewHTTP2Dialer(dial DialFunc, config *tls.Config, roots func() *x509.CertPool, timeout time.Duration) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}

		host, _, _ := net.SplitHostPort(addr)
		current := config.Clone()
		current.ServerName = cmp.Or(current.ServerName, host)
		current.NextProtos = []string{"h2"}
		if roots != nil {
			current.RootCAs = roots()
		}

		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		secure := tls.Client(conn, current)
		if err := secure.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			return nil, err
		}
		return secure, nil
	}
}
