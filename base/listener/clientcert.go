package listener

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
)

// A Role is a set of routes with its own authorities for client certificates.
type Role int

// The roles of the main HTTP server.
const (
	User Role = iota
	Peer
	roleCount
)

// verifiedRoles records for which roles the certificate of a connection has been valid.
type verifiedRoles [roleCount]atomic.Bool

type verifiedRolesKey struct{}

// TrackClient prepares the context of a connection for AdmitClient. It is for http.Server.ConnContext.
func TrackClient(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, verifiedRolesKey{}, new(verifiedRoles))
}

// AdmitClient reports whether to serve r, given whether the certificate of its connection is valid now.
//
// A connection keeps the certificate of its handshake, also after the client has renewed it. If that has expired or
// lost its authority, the connection is closed after this request, so the client presents its current one.
func AdmitClient(w http.ResponseWriter, r *http.Request, role Role, isValid bool) bool {
	if !isValid {
		w.Header().Set("Connection", "close") // in HTTP/2 this sends GOAWAY
	}

	verified, ok := r.Context().Value(verifiedRolesKey{}).(*verifiedRoles)
	if !ok {
		return isValid
	}
	if isValid {
		verified[role].Store(true)
	}
	return verified[role].Load()
}
