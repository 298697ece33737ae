package fetch

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"os"

	"github.com/divvy-collector/divvy/base/http1"
)

// detachConn removes a connection with an unusual head from the loop. A goroutine reads its response
// with the parser of net/http, so that the target is not scraped twice.
func (l *Loop) detachConn(c *conn) {
	// removeConn clears c and releases its buffer.
	r := c.r
	s := c.socket
	head := bytes.Clone(c.buf)
	l.removeConn(c)

	l.dials.Go(func() {
		pg, err := l.readUnusual(s, head, r)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = context.DeadlineExceeded
		}
		r.Done(pg, err)
	})
}

// readUnusual reads the response that begins with head, and closes the socket.
func (l *Loop) readUnusual(s socket, head []byte, r *Request) (Page, error) {
	file := os.NewFile(uintptr(s.fd), r.Addr)
	nc, err := net.FileConn(file)
	_ = file.Close()
	if err != nil {
		return Page{}, err
	}
	if s.tls != nil {
		s.transport.Conn = nc
		nc = s.tls
	}
	defer nc.Close()
	_ = nc.SetDeadline(r.Deadline) // the connection is open

	rest := &io.LimitedReader{R: nc, N: maxUnusualHead}
	resp, err := http1.ReadFinalResponse(io.MultiReader(bytes.NewReader(head), rest))
	if err != nil || resp.StatusCode/100 == 3 {
		return Page{}, ErrUnusual
	}
	if s.tls != nil && http1.RejectsHTTP1(s.tls, resp) {
		return Page{}, ErrUnusual
	}

	rest.N = math.MaxInt64 // the body has its own limits
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBodyBytes))
		return Page{}, NewStatusError(resp.Status, body)
	}

	ctx, cancel := context.WithDeadline(context.Background(), r.Deadline)
	defer cancel()
	pg, err := l.pagePool.ReadPage(ctx, resp.Body, resp.ContentLength, r)
	pg.Encoding = EncodingOf(resp.Header.Get("Content-Encoding"))
	pg.ContentType = resp.Header.Get("Content-Type")
	pg.Unusual = true
	return pg, err
}

const maxUnusualHead = 1 << 20
