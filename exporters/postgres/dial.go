package postgres

import (
	"context"
	"database/sql/driver"
	"io"
	"net"
	"strconv"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/lib/pq"

	"github.com/divvy-collector/divvy/internal/exporters/connguard"
	"github.com/divvy-collector/divvy/internal/exporters/sqlguard"
)

func init() { sqlguard.Replace("postgres", connect) }

// connect opens a connection that validates the length of each message. The validation must be
// above TLS, so the dialer encrypts instead of the driver.
func connect(_ context.Context, source string) (driver.Conn, error) {
	config, err := pq.NewConfig(source)
	if err != nil {
		return nil, err
	}
	c, err := connectWithMode(config, config.SSLMode)
	if err != nil && config.SSLMode == pq.SSLModeAllow {
		return connectWithMode(config, pq.SSLModeRequire)
	}
	return c, err
}

func connectWithMode(config pq.Config, mode pq.SSLMode) (driver.Conn, error) {
	plain := config
	plain.SSLMode = pq.SSLModeDisable
	connector, err := pq.NewConnectorConfig(plain)
	if err != nil {
		return nil, err
	}
	connector.Dialer(guardedDialer{config, mode})
	return connector.Connect(context.Background())
}

// A guardedDialer opens validated connections, with TLS if its mode enables it.
type guardedDialer struct {
	config pq.Config
	mode   pq.SSLMode
}

func (d guardedDialer) Dial(network, address string) (net.Conn, error) {
	return d.DialTimeout(network, address, 0)
}

func (d guardedDialer) DialTimeout(network, address string, timeout time.Duration) (net.Conn, error) {
	socket, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	if timeout > 0 {
		_ = socket.SetDeadline(time.Now().Add(timeout)) // the driver sets the next one
	}
	c, err := d.encrypt(socket, address)
	if err == nil {
		return connguard.NewPostgres(c), nil
	}
	_ = socket.Close()
	if d.mode == pq.SSLModePrefer {
		return guardedDialer{d.config, pq.SSLModeDisable}.DialTimeout(network, address, timeout)
	}
	return nil, err
}

// prepareTLS is the function of lib/pq that reads the certificates and chooses their verification.
// It returns nil for a mode without TLS.
//
//go:linkname prepareTLS github.com/lib/pq.ssl
func prepareTLS(config pq.Config, mode pq.SSLMode) (func(net.Conn) (net.Conn, error), error)

// sslRequest is the message that requests TLS: the length 8 and the code 80877103.
const sslRequest = "\x00\x00\x00\x08\x04\xd2\x16\x2f"

func (d guardedDialer) encrypt(socket net.Conn, address string) (net.Conn, error) {
	config := d.config
	config.Host = findHostName(config, address)
	startTLS, err := prepareTLS(config, d.mode)
	if startTLS == nil {
		return socket, err
	}
	if config.SSLNegotiation != pq.SSLNegotiationDirect {
		if _, err := io.WriteString(socket, sslRequest); err != nil {
			return nil, err
		}
		var response [1]byte
		if _, err := io.ReadFull(socket, response[:]); err != nil {
			return nil, err
		}
		if response[0] != 'S' {
			return nil, pq.ErrSSLNotSupported
		}
	}
	return startTLS(socket)
}

// findHostName returns the configured host at an address, which its certificate must name.
func findHostName(config pq.Config, address string) string {
	for _, other := range config.Multi {
		host := other.Host
		if other.Hostaddr.IsValid() {
			host = other.Hostaddr.String()
		}
		if net.JoinHostPort(host, strconv.Itoa(int(other.Port))) == address {
			return other.Host
		}
	}
	return config.Host
}
