package kafkastats

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/divvy-collector/divvy/internal/connguard"
)

const connectTimeout = 30 * time.Second // the default of sarama

// A dialer opens guarded connections to brokers, and closes them when its context is done.
// It also adds TLS, which sarama would put above the guard.
type dialer struct {
	ctx    context.Context
	config *Config
}

// Dial implements the proxy dialer of sarama.
func (d *dialer) Dial(network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(d.ctx, connectTimeout)
	defer cancel()
	raw, err := d.config.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	// sarama sets a deadline for each read and write, except in the login with GSSAPI.
	_ = raw.SetDeadline(time.Now().Add(connectTimeout))
	var conn net.Conn = &cancelableConn{raw, context.AfterFunc(d.ctx, func() { _ = raw.Close() })}
	if d.config.TLS != nil {
		config := d.config.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(address)
		}
		conn = tls.Client(conn, config)
	}
	return connguard.NewKafka(conn), nil
}

// A cancelableConn releases its registration with a context when it is closed.
type cancelableConn struct {
	net.Conn
	unregister func() bool
}

func (c *cancelableConn) Close() error {
	c.unregister()
	return c.Conn.Close()
}
