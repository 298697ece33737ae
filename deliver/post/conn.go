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

	"github.com/divvy-collector/divvy/internal/tlsclient"
	"github.com/divvy-collector/divvy/plainhttp"
)

const (
	initialBufferSize = 4 << 10  // for an answer: as a rule it is a head of a few lines
	maxBodyBytes      = 64 << 10 // of a body are read, so that its connection can be kept
)

// A conn is one connection, with what belongs to the request on its way.
type conn struct {
	net.Conn
	socket    *socket // nil: it is something else than a socket
	used      bool    // it has had a request before
	idleSince time.Time

	config    *tls.Config // nil for plain HTTP, like the next two
	tls       *tls.Conn   // also in Conn
	transport *transport

	head []byte // of the request
	out  [2][]byte
	buf  []byte // of the answer so far
}

// newConn returns nc as a connection that had no request yet.
func newConn(nc net.Conn) *conn {
	return &conn{Conn: nc, socket: newSocket(nc), buf: make([]byte, 0, initialBufferSize)}
}

// errServerClosed says that a connection that was used before ended without a byte of
// an answer: the server had closed it, or was about to.
var errServerClosed = errors.New("connection was closed by the server")

// roundTrip sends r and reads the answer. keep says that the connection can be
// used again.
func (k *conn) roundTrip(ctx context.Context, first string, r *Request) (a Answer, keep bool, err error) {
	if k.buf = k.buf[:0]; k.used && k.isReadable() {
		return Answer{}, false, errServerClosed
	}
	k.head = appendHead(k.head[:0], first, r)
	sendErr := k.sendRequest(ctx, r.Body)
	a, keep, err = k.readResponse(r)
	switch {
	case k.tls != nil && tlsclient.IsVersionRejected(a.Code):
		err = ErrUnusual
	case err == nil:
		return a, keep && sendErr == nil, nil
	case errors.Is(err, ErrUnusual):
		return k.readUnusual(r), false, err
	case ctx.Err() != nil, errors.Is(err, os.ErrDeadlineExceeded):
	case k.used && len(k.buf) == 0:
		err = errServerClosed
	case tlsclient.IsAlert(err):
	case k.mayRequireHTTP2():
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

// earlyResponseInterval is how often it is looked, while the server does not take what is
// sent, whether it has answered already: it need not read what it refuses.
const earlyResponseInterval = 200 * time.Millisecond

// errEarlyResponse says that the server has answered, or ended the connection,
// before it was sent everything.
var errEarlyResponse = errors.New("server answered before it had read the request")

// sendRequest sends the head and a body.
func (k *conn) sendRequest(ctx context.Context, body []byte) error {
	defer clear(k.out[:])
	if k.tls != nil && k.socket != nil {
		return k.sendEncrypted(ctx, body)
	}
	k.out = [2][]byte{k.head, body}
	return k.writeOut(ctx)
}

// writeOut writes what is in out.
func (k *conn) writeOut(ctx context.Context) error {
	if k.socket == nil {
		_, err := (*net.Buffers)(&[][]byte{k.out[0], k.out[1]}).WriteTo(k.Conn)
		return err
	}
	err := k.socket.write(&k.out, false)
	if errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil {
		err = nil // the deadline of an earlier part; heard reports that of the request
	}
	for err == nil && len(k.out[0])+len(k.out[1]) > 0 {
		if k.isReadable() {
			return errEarlyResponse
		}
		_ = k.SetWriteDeadline(time.Now().Add(earlyResponseInterval))
		err = k.socket.write(&k.out, true)
		if errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil {
			err = nil
		}
	}
	return err
}

// isReadable reports whether something has come from the server, or its end, or the
// deadline. Of what is no socket it reports false.
func (k *conn) isReadable() bool {
	if k.tls != nil && k.socket != nil {
		return k.pollTLS()
	}
	return k.socket != nil && k.socket.isReadable()
}

// fillBuffer reads what has come, at least a byte, into buf.
func (k *conn) fillBuffer() error {
	if len(k.buf) == cap(k.buf) {
		k.buf = append(k.buf, make([]byte, cap(k.buf))...)[:len(k.buf)]
	}
	free := k.buf[len(k.buf):cap(k.buf)]
	n, err := 0, error(nil)
	if k.socket != nil && len(k.buf) > 0 {
		k.socket.sendQuickAck()
	}
	if k.socket != nil && k.tls == nil {
		n, err = k.socket.read(free)
	} else {
		n, err = k.Read(free)
	}
	k.buf = k.buf[:len(k.buf)+n]
	switch {
	case n > 0:
		return nil
	case err == nil:
		return io.EOF
	}
	return err
}

// readResponse reads an answer. Once its head has come it counts, whatever becomes of
// the rest; err is then nil.
func (k *conn) readResponse(r *Request) (a Answer, keep bool, err error) {
	h, body, err := plainhttp.ParseHead(k.buf, r.visitHeader)
	for body == 0 && err == nil {
		if err := k.fillBuffer(); err != nil {
			return Answer{}, false, convertEOF(k, err)
		}
		h, body, err = plainhttp.ParseHead(k.buf, r.visitHeader)
	}
	if err != nil {
		return Answer{}, false, err
	}
	b := responseBody{length: h.Length, start: body, end: body}
	for !b.consumeBuffer(k) && k.fillBuffer() == nil {
	}
	a = Answer{Code: h.Code, Body: bytes.Clone(k.buf[body:b.end])}
	keep = b.complete && b.end == len(k.buf) && !h.Last
	if cap(k.buf) > initialBufferSize {
		k.buf = make([]byte, 0, initialBufferSize) // most answers are small
	}
	return a, keep, nil
}

// readUnusual reads a response that plainhttp does not, such as one in HTTP/1.0. It returns the
// zero Answer for a redirect or a rejection of HTTP/1.1.
func (k *conn) readUnusual(r *Request) Answer {
	resp, err := plainhttp.ReadFinalResponse(io.MultiReader(bytes.NewReader(k.buf), io.LimitReader(k.Conn, 2*maxBodyBytes)))
	if err != nil || resp.StatusCode < 200 || resp.StatusCode/100 == 3 || k.tls != nil && tlsclient.RejectsHTTP1(k.tls, resp) {
		return Answer{}
	}
	for name, values := range resp.Header {
		r.visitHeader([]byte(name), []byte(values[0]))
	}
	// A body without a length may never end, and the status counts without it. The connection is
	// closed by the caller; Body.Close would read on.
	_ = k.SetReadDeadline(time.Now().Add(time.Second))
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxBodyBytes))
	return Answer{Code: resp.StatusCode, Body: body}
}

// visitHeader tells the caller of a field.
func (r *Request) visitHeader(name, val []byte) {
	if r.See != nil {
		r.See(name, val)
	}
}

// convertEOF returns the error of a connection that ended in the head of an answer.
func convertEOF(k *conn, err error) error {
	if errors.Is(err, io.EOF) && len(k.buf) > 0 {
		return io.ErrUnexpectedEOF
	}
	return err
}

// A responseBody is the body of an answer in the buffer of its connection.
type responseBody struct {
	length     int64 // or plainhttp.Chunked
	start, end int   // in the buffer, as far as it has come
	chunks     plainhttp.Chunks
	complete   bool // it has come to its end
}

// consumeBuffer takes notice of what has come. It reports whether no more is to be read:
// that was all, or there is too much of it, or it is not understood.
func (b *responseBody) consumeBuffer(k *conn) (done bool) {
	if b.length != plainhttp.Chunked {
		b.end = b.start + int(min(int64(len(k.buf)-b.start), b.length))
		b.complete = int64(b.end-b.start) == b.length
		return b.complete || b.end-b.start >= maxBodyBytes
	}
	end, from, err := b.chunks.Decode(k.buf, b.end, b.end)
	if err != nil {
		return true
	}
	rest := copy(k.buf[end:], k.buf[from:]) // so that what is not decoded follows the body
	b.end, k.buf = end, k.buf[:end+rest]
	b.complete = b.chunks.Done()
	return b.complete || b.end-b.start >= maxBodyBytes
}
