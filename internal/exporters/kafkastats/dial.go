package kafkastats

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/divvy-collector/divvy/internal/exporters/connguard"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

const connectTimeout = 30 * time.Second // the default of sarama

// A dialer opens guarded connections to brokers, and closes them when its context is done.
// It also adds TLS, which sarama would put above the guard, and logs in with GSSAPI, for which
// sarama would let gokrb5 read from the network.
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
	// The deadline bounds the login with GSSAPI. sarama sets its own for each read and write.
	_ = raw.SetDeadline(time.Now().Add(connectTimeout))
	host, _, _ := net.SplitHostPort(address)
	var conn net.Conn = &cancelableConn{raw, context.AfterFunc(d.ctx, func() { _ = raw.Close() })}
	if d.config.TLS != nil {
		config := d.config.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName = host
		}
		conn = tls.Client(conn, config)
	}
	conn = connguard.NewKafka(conn)
	if d.config.SASL.usesGSSAPI() {
		// The goroutine belongs to sarama, which does not recover.
		if err := supervise.Catch(func() error { return d.config.logInWithGSSAPI(ctx, conn, host) }); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("log in to %s with GSSAPI: %w", address, err)
		}
	}
	return conn, nil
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
