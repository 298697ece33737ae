//go:build mongodb

package mongodb

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/percona/mongodb_exporter/exporter/dsn_fix"
	"go.mongodb.org/mongo-driver/mongo"
	"go.mongodb.org/mongo-driver/mongo/options"
	"go.mongodb.org/mongo-driver/x/mongo/driver/ocsp"

	"github.com/divvy-collector/divvy/internal/exporters/connguard"
)

// connectTimeout applies unless the URI has connectTimeoutMS.
const connectTimeout = 5 * time.Second

// A connector opens clients with the options of the URI in its settings.
type connector struct {
	Settings
	wrapDialer func(options.ContextDialer) options.ContextDialer // nil, except in tests
}

// connect returns a client with guarded connections, after the server has responded to a ping.
// The function adjust changes the options of the URI.
func (c connector) connect(ctx context.Context, adjust func(*options.ClientOptions)) (*mongo.Client, error) {
	o, err := dsn_fix.ClientOptionsForDSN(c.URI)
	if err != nil {
		return nil, fmt.Errorf("parse URI: %w", err)
	}
	if o.ConnectTimeout == nil {
		o.SetConnectTimeout(connectTimeout).SetServerSelectionTimeout(connectTimeout)
	}
	adjust(o)
	o.SetAppName("mongodb_exporter").SetDialer(guardedDialer{o.TLSConfig, &ocsp.VerifyOptions{
		Cache: ocsp.NewCache(), HTTPClient: o.HTTPClient, DisableEndpointChecking: *cmp.Or(o.DisableOCSPEndpointCheck, new(false)),
	}})
	if c.wrapDialer != nil {
		o.Dialer = c.wrapDialer(o.Dialer)
	}
	o.TLSConfig, o.Compressors = nil, nil // the guard must be able to read the messages
	client, err := mongo.Connect(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("set up client: %w", err)
	}
	if err := client.Ping(ctx, nil); err != nil {
		_ = client.Disconnect(ctx)
		return nil, fmt.Errorf("ping server: %w", err)
	}
	return client, nil
}

// A guardedDialer adds TLS in place of the driver, so that the guard is above it.
type guardedDialer struct {
	tls  *tls.Config // nil: no TLS
	ocsp *ocsp.VerifyOptions
}

func (d guardedDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	dial := new(net.Dialer).DialContext
	if d.tls != nil {
		dial = (&tls.Dialer{Config: d.tls}).DialContext
	}
	c, err := dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if secure, ok := c.(*tls.Conn); ok && !d.tls.InsecureSkipVerify {
		if err := ocsp.Verify(ctx, secure.ConnectionState(), d.ocsp); err != nil {
			_ = c.Close()
			return nil, err
		}
	}
	return connguard.NewMongoDB(c), nil
}
