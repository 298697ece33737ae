// Package tdsguard validates the responses of SQL Server before go-mssqldb reads them.
//
// The driver allocates memory based on the lengths that a response declares, so a few bytes can
// cost gigabytes. A guarded connection reads a whole response, and forwards only the tokens whose
// bytes have arrived. An invalid token fails the connection.
//
// The driver adds TLS above the connection that it has dialed, where a guard cannot read. It
// therefore runs without encryption, and the guarded connection negotiates TLS by the same rules.
// The driver still resolves names, queries the SQL Server Browser, and follows routing.
//
// Invariant: the driver and the guard agree on the start of each token. The guard therefore follows
// the driver where that differs from the specification, [MS-TDS]. An upgrade of the driver needs
// a review of its files tds.go, token.go and types.go.
//
// Federated authentication and Always Encrypted are not supported.
package tdsguard

import (
	"context"
	"database/sql/driver"
	"net"
	"time"

	mssql "github.com/microsoft/go-mssqldb"
	"github.com/microsoft/go-mssqldb/msdsn"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// protocolName is the key of the guard in the driver's registry and in ProtocolParameters.
const protocolName = "tdsguard"

// The registry has no lock. A connection string cannot select an entry that has no parser.
func init() {
	msdsn.ProtocolDialers[protocolName] = protocolDialer{msdsn.ProtocolDialers["tcp"]}
}

// settings are the parts of a configuration that the guard applies instead of the driver.
type settings struct {
	encryption msdsn.Encryption
	timeout    time.Duration // of each read and write; 0: none
}

// NewConnector returns a connector for guarded connections over TCP. A nil dialer selects the
// driver's default.
func NewConnector(config msdsn.Config, dialer mssql.Dialer) driver.Connector {
	config.Protocols = []string{protocolName}
	config.ProtocolParameters = map[string]any{protocolName: settings{config.Encryption, config.ConnTimeout}}
	config.Encryption, config.ConnTimeout = msdsn.EncryptionDisabled, 0
	config.ColumnEncryption = false // divvy links no provider of keys, so the driver cannot decrypt
	c := mssql.NewConnectorConfig(config)
	c.Dialer = dialer
	return connector{c}
}

type connector struct{ driver.Connector }

// Connect returns a panic of the driver as an error. Some responses to a login cause one, and
// database/sql also connects in a goroutine of its own.
func (c connector) Connect(ctx context.Context) (conn driver.Conn, err error) {
	err = supervise.Catch(func() error { conn, err = c.Connector.Connect(ctx); return err })
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// A protocolDialer guards the connections of the driver's dialer for TCP. Unlike an mssql.Dialer,
// it receives the host name and the TLS configuration that apply after routing or failover.
type protocolDialer struct{ msdsn.ProtocolDialer }

// DialSqlConnection implements mssql.MssqlProtocolDialer.
func (d protocolDialer) DialSqlConnection(ctx context.Context, c *mssql.Connector, config *msdsn.Config) (net.Conn, error) {
	socket, err := d.ProtocolDialer.(mssql.MssqlProtocolDialer).DialSqlConnection(ctx, c, config)
	if err != nil {
		return nil, err
	}
	s := config.ProtocolParameters[protocolName].(settings)
	// The driver applies no timeout with strict encryption.
	if s.timeout > 0 && s.encryption != msdsn.EncryptionStrict {
		socket = timeoutConn{socket, s.timeout}
	}
	original := *config
	original.Encryption = s.encryption
	return &guardedConn{Conn: socket, socket: socket, config: original}, nil
}

// A timeoutConn renews its deadline for each read and write.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c timeoutConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c timeoutConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
