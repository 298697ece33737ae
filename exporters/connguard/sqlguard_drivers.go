package connguard

import (
	"context"
	"database/sql/driver"
	"log"
	"net"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/go-sql-driver/mysql"
	"github.com/lib/pq"

	"github.com/divvy-collector/divvy/base/supervise"
)

// drivers is the registry of database/sql. Go keeps its name and type: see go.dev/issue/67401.
//
// No public API serves: postgres_exporter and mysqld_exporter open their databases by fixed driver
// names, and sql.Register panics for a name that is in use.
// It can go when both exporters accept a driver.Connector or the name of a driver.
//
//go:linkname drivers database/sql.drivers
var drivers map[string]driver.Driver

// ReplaceDrivers makes sql.Open use guarded connections for "postgres" and "mysql" in the whole
// process. It takes no lock, so only an init function of the program may call it.
func ReplaceDrivers() {
	drivers["postgres"] = connector{connect: connectPostgres}
	drivers["mysql"] = connector{connect: connectMySQL}
}

func connectPostgres(ctx context.Context, source string) (driver.Conn, error) {
	config, err := pq.NewConfig(source)
	if err != nil {
		return nil, err
	}
	connector, err := pq.NewConnectorConfig(config)
	if err != nil {
		return nil, err
	}

	// With direct negotiation, the first response belongs to TLS, which checks it.
	if config.SSLNegotiation == pq.SSLNegotiationDirect {
		return connector.Connect(ctx)
	}

	dialer := &loginDialer{protocol: Postgres}
	connector.Dialer(dialer)
	return dialer.logIn(ctx, connector)
}

func connectMySQL(ctx context.Context, source string) (driver.Conn, error) {
	config, err := mysql.ParseDSN(source)
	if err != nil {
		return nil, err
	}

	dialer := &loginDialer{protocol: MySQL}
	config.DialFunc = dialer.DialContext
	config.Logger = log.Default() // it receives the cause of "invalid connection"

	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	return dialer.logIn(ctx, connector)
}

// A loginDialer opens the sockets of one login. lib/pq opens several if it tries several hosts or
// modes of TLS.
type loginDialer struct {
	protocol Protocol
	sockets  []*Conn
	isDone   bool // later sockets only cancel a query
}

// logIn connects through a connector that dials with d. It closes the sockets that the driver has
// abandoned, which lib/pq does if a server declines TLS, and both drivers do if they panic.
func (d *loginDialer) logIn(ctx context.Context, c driver.Connector) (driver.Conn, error) {
	conn, err := CatchLoginPanics(c).Connect(ctx)
	d.isDone = true

	abandoned := d.sockets
	if err == nil {
		abandoned = abandoned[:len(abandoned)-1]
	}
	for _, socket := range abandoned {
		_ = socket.Close()

		// The driver for MySQL reports every failed read as "invalid connection".
		if err != nil && socket.Rejection() != nil {
			err = socket.Rejection()
		}
	}
	return conn, err
}

// DialContext implements pq.DialerContext.
func (d *loginDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	socket, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil || d.isDone {
		return socket, err
	}

	guarded := New(socket, d.protocol)
	d.sockets = append(d.sockets, guarded)
	return guarded, nil
}

// Dial implements pq.Dialer.
func (d *loginDialer) Dial(network, address string) (net.Conn, error) {
	return d.DialContext(context.Background(), network, address)
}

// DialTimeout implements pq.Dialer.
func (d *loginDialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return d.DialContext(ctx, network, address)
}

// CatchLoginPanics returns a connector that returns a panic in Connect as an error. database/sql
// also connects in a goroutine of its own.
func CatchLoginPanics(c driver.Connector) driver.Connector { return catchingConnector{c} }

type catchingConnector struct{ driver.Connector }

func (c catchingConnector) Connect(ctx context.Context) (driver.Conn, error) {
	var conn driver.Conn
	err := supervise.Catch(func() (err error) {
		conn, err = c.Connector.Connect(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return conn, nil
}
