// Package connguard guards the connections of exporters. It turns the first response of another kind
// of server, and the panic of an SQL driver, into a clear error.
//
// A client library that is given a wrong port reads an SSH banner or an HTTP status line as a
// length. It then allocates up to gigabytes, or waits for them, and reports an unrelated error.
//
// Limitation: only the start of the first response is checked, below TLS. Configured servers are
// trusted; see SECURITY.md.
package connguard

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
)

// A Protocol describes the first response of one kind of server.
type Protocol struct {
	server  string
	isValid func(start []byte) bool // start has at least minStartBytes
}

const (
	// A shorter first read is accepted. PostgreSQL responds to a request for TLS with one byte.
	minStartBytes = 4
	maxStartBytes = 16
)

var (
	// Postgres begins with a type and a length of 4 bytes. An error may be plain text instead, such
	// as "Ecould not fork new process".
	Postgres = Protocol{"PostgreSQL", func(start []byte) bool {
		isMessage := strings.IndexByte("RSNv", start[0]) >= 0 && start[1] == 0
		return isMessage || start[0] == 'E'
	}}

	// MySQL begins with a small length of 3 bytes, in little-endian order, and the sequence number 0.
	// Some servers give an error the sequence number 1.
	MySQL = Protocol{"MySQL", func(start []byte) bool { return start[2] == 0 && start[3] <= 1 }}

	// Redis begins with the type of a reply.
	Redis = Protocol{"Redis", func(start []byte) bool { return strings.IndexByte("+-:$*", start[0]) >= 0 }}

	// Memcached responds to the command "version" with its version or an error.
	Memcached = Protocol{"Memcached", func(start []byte) bool {
		return slices.Contains([]string{"VERS", "ERRO", "CLIE", "SERV"}, string(start[:4]))
	}}

	// ZooKeeper begins with a length of 4 bytes that is below 256.
	ZooKeeper = Protocol{"ZooKeeper", func(start []byte) bool { return string(start[:3]) == "\x00\x00\x00" }}
)

// A Conn is a connection whose reads fail if the first response is not of its protocol.
type Conn struct {
	net.Conn
	protocol Protocol

	isChecked bool
	start     []byte // the unread part of the checked bytes
	rejection error
}

// New guards a connection from which nothing has been read.
func New(c net.Conn, p Protocol) *Conn { return &Conn{Conn: c, protocol: p} }

// Dial connects to a server and guards the connection.
func Dial(network, address string, timeout time.Duration, p Protocol) (*Conn, error) {
	c, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	return New(c, p), nil
}

// Rejection returns the error for a first response of another protocol, or nil. It must not be
// called concurrently with Read.
func (c *Conn) Rejection() error { return c.rejection }

func (c *Conn) Read(p []byte) (int, error) {
	if !c.isChecked {
		if err := c.checkStart(); err != nil {
			return 0, err
		}
	}

	if c.rejection != nil {
		return 0, c.rejection
	}
	if len(c.start) == 0 {
		return c.Conn.Read(p)
	}

	n := copy(p, c.start)
	c.start = c.start[n:]
	return n, nil
}

// checkStart reads only once, because the server may wait for the client after a short response.
func (c *Conn) checkStart() error {
	start := make([]byte, maxStartBytes)
	n, err := c.Conn.Read(start)
	if n == 0 {
		return err
	}

	c.isChecked = true
	c.start = start[:n]
	if n >= minStartBytes && !c.protocol.isValid(c.start) {
		c.rejection = fmt.Errorf("a response that begins with %q is not from %s", c.start, c.protocol.server)
	}
	return nil
}
