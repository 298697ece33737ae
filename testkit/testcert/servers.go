package testcert

import (
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

// RunWithBothSchemes runs a subtest for http and one for https.
func RunWithBothSchemes(t *testing.T, test func(t *testing.T, scheme string)) {
	for _, scheme := range []string{"http", "https"} {
		t.Run(scheme, func(t *testing.T) { test(t, scheme) })
	}
}

// Start starts a server, which presents c if the scheme is https, and returns c.
func (c Certificate) Start(s *httptest.Server, scheme string) Certificate {
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if scheme == "http" {
		s.Start()
		return c
	}
	if s.TLS == nil {
		s.TLS = c.NewServerConfig("h2", "http/1.1")
	}
	s.StartTLS()
	return c
}

// RunWithHTTP2Only runs a subtest for each way in which servers reject HTTP/1.1. The server at
// addr presents c, and passes only requests in HTTP/2 to h.
func (c Certificate) RunWithHTTP2Only(t *testing.T, h http.HandlerFunc, test func(t *testing.T, addr string)) {
	for _, mode := range []string{"alert", "failed handshake", "closed connection", "status 505", "status 403 in HTTP 1.0"} {
		t.Run(mode, func(t *testing.T) {
			s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.ProtoMajor == 2 {
					h(w, r)
				} else {
					rejectHTTP1(w, mode)
				}
			}))
			s.TLS = c.NewServerConfig("h2")
			s.TLS.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				switch {
				case slices.Contains(hello.SupportedProtos, "h2"):
				case mode == "alert":
					return c.NewServerConfig("other"), nil
				case mode == "failed handshake":
					return nil, errors.New("only HTTP/2 is supported")
				}
				return nil, nil
			}
			c.Start(s, "https")
			defer s.Close()
			test(t, s.Listener.Addr().String())
		})
	}
}

func rejectHTTP1(w http.ResponseWriter, mode string) {
	if mode == "status 505" {
		w.WriteHeader(http.StatusHTTPVersionNotSupported)
	} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		if mode != "closed connection" {
			io.WriteString(conn, "HTTP/1.0 403 Forbidden\r\n\r\nMissing ALPN Protocol")
		}
		conn.Close()
	}
}
