package post

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"testing"
)

// A scriptedConn returns a fixed response, step bytes at a time.
type scriptedConn struct {
	net.Conn
	response []byte
	step     int
}

func (s *scriptedConn) Read(b []byte) (int, error) {
	n := copy(b, s.response[:min(s.step, len(s.response))])
	s.response = s.response[n:]
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// net/http parses every accepted response identically. The converse is not required.
func FuzzResponsesMatchNetHTTP(f *testing.F) {
	f.Add([]byte("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"), uint8(3))
	f.Add([]byte("HTTP/1.1 204 No Content\r\nRetry-After: 3\r\n\r\n"), uint8(200))
	f.Add([]byte("HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\nHTTP/1.1"), uint8(1))
	f.Add([]byte("HTTP/1.1 400 Bad\r\nConnection: close\r\nContent-Length: 9\r\n\r\ncut"), uint8(100))
	f.Fuzz(func(t *testing.T, response []byte, step uint8) {
		fields := http.Header{}
		k := newConn(&scriptedConn{response: bytes.Clone(response), step: int(step) + 1})
		a, keep, err := k.readResponse(&Request{See: func(name, val []byte) { fields.Add(string(name), string(val)) }})
		if err != nil {
			return
		}
		resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(response)), &http.Request{Method: http.MethodPost})
		if err != nil {
			t.Fatalf("%q is accepted; net/http returns %v", response, err)
		}
		want, err := io.ReadAll(resp.Body)
		if a.Code != resp.StatusCode || fields.Get("Retry-After") != resp.Header.Get("Retry-After") {
			t.Fatalf("%q gives %+v with %v; net/http gives %+v", response, a, fields, resp)
		}
		if !bytes.HasPrefix(want, a.Body) || (keep && (err != nil || resp.Close || len(a.Body) != len(want))) {
			t.Fatalf("%q gives %q, %t; net/http reads %q, %v", response, a.Body, keep, want, err)
		}
	})
}
