package post

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
)

const (
	initialBufferSize = 4 << 10  // a response is usually a head of a few lines
	maxBodyBytes      = 64 << 10 // a body is read up to this size, so that its connection can be reused
)

// A conn is a connection with the state of its current request.
type conn struct {
	net.Conn
	socket    *socket // nil if raw socket access is unavailable
	used      bool    // it has had a request before
	idleSince time.Time

	config    *tls.Config // nil for plain HTTP, like the next two
	tls       *tls.Conn   // also in Conn
	transport *transport

	head []byte // of the request
	out  [2][]byte
	buf  []byte // the response so far
}

// newConn returns nc as a connection that had no request yet.
func newConn(nc net.Conn) *conn {
	return &conn{Conn: nc, socket: newSocket(nc), buf: make([]byte, 0, initialBufferSize)}
}

// discardUnsent makes Close reset the connection. Otherwise the kernel would go on sending a request that
// was given up, which would compete with its own retry and arrive twice.
func (c *conn) discardUnsent() {
	raw := c.Conn
	if c.transport != nil {
		raw = c.transport.Conn
	}

	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // only fails on a closed connection
	}
}

// errServerClosed means that a reused connection ended before the first byte of a response: the
// server had closed it, or was about to.
var errServerClosed = errors.New("connection was closed by the server")

// roundTrip sends r and reads the response. keep reports whether the connection can be reused.
func (c *conn) roundTrip(ctx context.Context, first string, r *Request) (a Answer, keep bool, err error) {
	c.buf = c.buf[:0]
	if c.used && c.isReadable() {
		return Answer{}, false, errServerClosed
	}

	// The response is read even after a failed write, because a server may reject a request without
	// reading it.
	c.head = appendHead(c.head[:0], first, r)
	sendErr := c.sendRequest(ctx, r.Body)
	a, keep, err = c.readResponse(r)

	switch {
	case c.tls != nil && http1.IsVersionRejected(a.Code):
		err = ErrUnusual
	case err == nil:
		return a, keep && sendErr == nil, nil
	case errors.Is(err, ErrUnusual):
		return c.readUnusual(r), false, err
	case ctx.Err() != nil, errors.Is(err, os.ErrDeadlineExceeded):
	case c.used && len(c.buf) == 0:
		err = errServerClosed
	case http1.IsAlert(err):
	case c.mayRequireHTTP2():
		err = ErrUnusual
	case sendErr != nil && !errors.Is(sendErr, errEarlyResponse):
		err = sendErr
	}
	return Answer{}, false, err
}

// appendHead appends the head of r, which begins with first.
func appendHead(b []byte, first string, r *Request) []byte {
	b = append(append(b, first...), r.Fields...)
	b = append(b, "Content-Length: "...)
	b = strconv.AppendInt(b, int64(len(r.Body)), 10)
	return append(b, "\r\n\r\n"...)
}

// earlyResponseInterval is the interval of checks for a response while a write is blocked. A server
// may reject a request without reading it.
const earlyResponseInterval = 200 * time.Millisecond

// errEarlyResponse means that the server responded, or closed the connection, before the whole
// request was sent.
var errEarlyResponse = errors.New("server responded before it had read the request")

// sendRequest sends the head and a body.
func (c *conn) sendRequest(ctx context.Context, body []byte) error {
	defer clear(c.out[:])

	if c.tls != nil && c.socket != nil {
		return c.sendEncrypted(ctx, body)
	}
	c.out = [2][]byte{c.head, body}
	return c.writeOut(ctx)
}

// writeOut writes c.out to the connection.
func (c *conn) writeOut(ctx context.Context) error {
	if c.socket == nil {
		_, err := (*net.Buffers)(&[][]byte{c.out[0], c.out[1]}).WriteTo(c.Conn)
		return err
	}

	err := c.socket.write(&c.out, false)
	if errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil {
		err = nil // the deadline of an earlier part; isReadable detects that of the request
	}

	for err == nil && len(c.out[0])+len(c.out[1]) > 0 {
		if c.isReadable() {
			return errEarlyResponse
		}

		_ = c.SetWriteDeadline(time.Now().Add(earlyResponseInterval))
		err = c.socket.write(&c.out, true)
		if errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil {
			err = nil
		}
	}
	return err
}

// isReadable reports whether a read would return at once, with data, EOF or a timeout. It returns
// false without a socket.
func (c *conn) isReadable() bool {
	if c.tls != nil && c.socket != nil {
		return c.pollTLS()
	}
	return c.socket != nil && c.socket.isReadable()
}

// fillBuffer reads at least one byte into buf.
func (c *conn) fillBuffer() error {
	if len(c.buf) == cap(c.buf) {
		c.buf = append(c.buf, make([]byte, cap(c.buf))...)[:len(c.buf)]
	}
	free := c.buf[len(c.buf):cap(c.buf)]

	if c.socket != nil && len(c.buf) > 0 {
		c.socket.sendQuickAck()
	}

	var n int
	var err error
	if c.socket != nil && c.tls == nil {
		n, err = c.socket.read(free)
	} else {
		n, err = c.Read(free)
	}
	c.buf = c.buf[:len(c.buf)+n]

	switch {
	case n > 0:
		return nil
	case err == nil:
		return io.EOF
	}
	return err
}

// readResponse reads a response. Once the head is complete, err is nil even if the body cannot be
// read.
func (c *conn) readResponse(r *Request) (a Answer, keep bool, err error) {
	h, body, err := http1.ParseHead(c.buf, r.visitHeader)
	for body == 0 && err == nil {
		if err := c.fillBuffer(); err != nil {
			return Answer{}, false, convertEOF(c, err)
		}
		h, body, err = http1.ParseHead(c.buf, r.visitHeader)
	}
	if err != nil {
		return Answer{}, false, err
	}

	b := responseBody{length: h.Length, start: body, end: body}
	for !b.consumeBuffer(c) && c.fillBuffer() == nil {
	}

	a = Answer{Code: h.Code, Body: bytes.Clone(c.buf[body:b.end])}
	isConsumed := b.complete && b.end == len(c.buf)
	keep = isConsumed && !h.Last

	if cap(c.buf) > initialBufferSize {
		c.buf = make([]byte, 0, initialBufferSize) // most responses are small
	}
	return a, keep, nil
}

// readUnusual reads a response that plainhttp does not, such as one in HTTP/1.0. It returns the
// zero Answer for a redirect or a rejection of HTTP/1.1.
func (c *conn) readUnusual(r *Request) Answer {
	received := io.MultiReader(bytes.NewReader(c.buf), io.LimitReader(c.Conn, 2*maxBodyBytes))
	resp, err := http1.ReadFinalResponse(received)
	if err != nil || resp.StatusCode < 200 || resp.StatusCode/100 == 3 {
		return Answer{}
	}
	if c.tls != nil && http1.RejectsHTTP1(c.tls, resp) {
		return Answer{}
	}

	for name, values := range resp.Header {
		r.visitHeader([]byte(name), []byte(values[0]))
	}

	// A body without a length may never end, and the status counts without it. The connection is
	// closed by the caller; Body.Close would read on.
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes))
	return Answer{Code: resp.StatusCode, Body: body}
}

// visitHeader calls r.See if it is set.
func (r *Request) visitHeader(name, val []byte) {
	if r.See != nil {
		r.See(name, val)
	}
}

// convertEOF turns io.EOF within the head of a response into io.ErrUnexpectedEOF.
func convertEOF(k *conn, err error) error {
	if errors.Is(err, io.EOF) && len(k.buf) > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// A responseBody locates the body of a response in the buffer of its connection.
type responseBody struct {
	length     int64 // or http1.Chunked
	start, end int   // offsets of the received part in the buffer
	chunks     http1.Chunks
	complete   bool // the whole body was received
}

// consumeBuffer processes newly received bytes. It reports whether reading should stop, because the
// body is complete, too large or malformed.
func (b *responseBody) consumeBuffer(k *conn) (done bool) {
	if b.length != http1.Chunked {
		b.end = b.start + int(min(int64(len(k.buf)-b.start), b.length))
		b.complete = int64(b.end-b.start) == b.length
		return b.complete || b.end-b.start >= maxBodyBytes
	}

	end, from, err := b.chunks.Decode(k.buf, b.end, b.end)
	if err != nil {
		return true
	}

	rest := copy(k.buf[end:], k.buf[from:]) // the undecoded bytes must follow the body
	k.buf = k.buf[:end+rest]
	b.end = end
	b.complete = b.chunks.Done()
	return b.complete || b.end-b.start >= maxBodyBytes
}
