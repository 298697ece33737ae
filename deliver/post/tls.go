package post

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

// encryptBytes is the part of a body that is encrypted for one system call.
const encryptBytes = 60 << 10

var recordBuffers = sync.Pool{New: func() any { return new([64 << 10]byte) }}

// A transport carries the records of a tls.Conn. After the handshake it buffers written records, so
// that the sender can watch for an early response while the socket is full.
type transport struct {
	net.Conn
	socket  *socket // nil: Conn is used directly
	records []byte  // not yet sent
	polling bool    // Read does not wait
}

// Read returns http1.ErrWouldBlock instead of waiting while polling is set.
func (t *transport) Read(b []byte) (int, error) {
	if t.socket == nil {
		return t.Conn.Read(b)
	}
	if t.polling && !t.socket.isReadable() {
		return 0, http1.ErrWouldBlock
	}

	n, err := t.socket.read(b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

// Write collects records.
func (t *transport) Write(b []byte) (int, error) {
	if t.socket == nil {
		return t.Conn.Write(b)
	}
	t.records = append(t.records, b...)
	return len(b), nil
}

// Close sends close_notify if the socket has room, and closes it.
func (t *transport) Close() error {
	if t.socket != nil && t.SetWriteDeadline(time.Time{}) == nil {
		_ = t.socket.write(&[2][]byte{t.records}, false)
	}
	return t.Conn.Close()
}

// startTLS completes the handshake, or closes the connection.
func (c *conn) startTLS(ctx context.Context, addr string, config *tls.Config) (err error) {
	c.transport = &transport{Conn: c.Conn}
	c.tls, err = http1.Handshake(ctx, c.transport, addr, config)
	if err != nil {
		return err
	}

	c.Conn = c.tls
	c.config = config
	c.transport.socket = c.socket
	return nil
}

// sendEncrypted sends the head and a body.
func (c *conn) sendEncrypted(ctx context.Context, body []byte) error {
	buffer := recordBuffers.Get().(*[64 << 10]byte)
	defer recordBuffers.Put(buffer)

	t := c.transport
	for head := c.head; len(head)+len(body) > 0; head = nil {
		part := body[:min(len(body), encryptBytes)]
		body = body[len(part):]

		t.records = append(buffer[:0], t.records...) // a read may have confirmed a key update
		_, err := c.tls.Write(head)
		if err == nil {
			_, err = c.tls.Write(part)
		}

		c.out = [2][]byte{t.records}
		t.records = nil
		if err != nil {
			return err
		}

		if err := c.writeOut(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pollTLS is like socket.isReadable, but ignores messages of TLS itself, such as session tickets.
// The bytes of a response are added to buf.
func (c *conn) pollTLS() bool {
	c.transport.polling = true
	defer func() { c.transport.polling = false }()
	return !errors.Is(c.fillBuffer(), http1.ErrWouldBlock)
}

// mayRequireHTTP2 reports whether the protocol may be the cause of a failed request.
func (c *conn) mayRequireHTTP2() bool {
	return c.tls != nil && !c.used && http1.MayRequireHTTP2(c.tls)
}
