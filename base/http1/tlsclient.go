package http1

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
)

// The code in tlsclient*.go has the TLS handshake of the HTTP/1.1 clients, metrics/scrape/fetch and
// deliver/post, and recognises servers that need HTTP/2 and therefore net/http.

// ErrHandshake marks a failed handshake that may succeed if HTTP/2 is offered. No request was sent.
var ErrHandshake = errors.New("TLS handshake for HTTP/1.1")

// ErrWouldBlock is returned by a connection below a tls.Conn while it has no data. The tls.Conn
// stays usable, because the error is temporary.
var ErrWouldBlock error = syscall.EAGAIN

var protocols = []string{"http/1.1"}

// Handshake starts TLS on a connection to addr, and closes the connection if that fails. The error
// is http1.ErrUnusual if the server rejects HTTP/1.1.
func Handshake(ctx context.Context, conn net.Conn, addr string, config *tls.Config) (*tls.Conn, error) {
	host, _, _ := net.SplitHostPort(addr)
	config = config.Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	config.NextProtos = protocols
	config.DynamicRecordSizingDisabled = true // servers need the whole request anyway

	tlsConn := tls.Client(conn, config)
	err := tlsConn.HandshakeContext(ctx)
	if err == nil {
		return tlsConn, nil
	}

	_ = conn.Close()
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if IsAlert(err) && strings.HasSuffix(err.Error(), "no application protocol") {
		return nil, ErrUnusual
	}
	return nil, fmt.Errorf("%w: %w", ErrHandshake, err)
}

// IsAlert reports whether err is an alert from the server. In TLS 1.3 the alert about a rejected
// client certificate arrives after the handshake.
func IsAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// SuitesRemedy follows the alert "handshake failure". A server sends that if it has no cipher suite
// in common with the client, and does not say so.
const SuitesRemedy = " (if the server has only RSA key exchange, list its suites in cipher_suites)"

// ExplainAlert adds SuitesRemedy to that alert, and returns other errors unchanged.
func ExplainAlert(err error) error {
	if !IsAlert(err) || !strings.HasSuffix(err.Error(), "handshake failure") {
		return err
	}
	return fmt.Errorf("%w%s", err, SuitesRemedy)
}

// MayRequireHTTP2 reports whether the server has not confirmed HTTP/1.1 in the handshake. Some
// servers that only support HTTP/2 complete it anyway, and then close the connection.
func MayRequireHTTP2(conn *tls.Conn) bool { return conn.ConnectionState().NegotiatedProtocol == "" }

// IsVersionRejected reports whether a status means that the server requires another HTTP version.
func IsVersionRejected(status int) bool {
	const incompatibleProtocol = 464 // of AWS load balancers
	switch status {
	case http.StatusHTTPVersionNotSupported, http.StatusUpgradeRequired, http.StatusMisdirectedRequest,
		incompatibleProtocol:
		return true
	}
	return false
}

// RejectsHTTP1 is like IsVersionRejected, and also recognises the HTTP/1.0 403 response of Node.js.
func RejectsHTTP1(conn *tls.Conn, resp *http.Response) bool {
	if IsVersionRejected(resp.StatusCode) {
		return true
	}

	looksLikeNode := resp.StatusCode == http.StatusForbidden && resp.ProtoMinor == 0
	return looksLikeNode && MayRequireHTTP2(conn)
}
