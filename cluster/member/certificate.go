package member

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/cluster/credentials"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// forceClientCert returns a copy of c that presents its certificate even if the server lists other
// CAs.
func forceClientCert(c *tls.Config) *tls.Config {
	c = c.Clone()
	if c.GetClientCertificate == nil && len(c.Certificates) > 0 {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &c.Certificates[0], nil
		}
	}
	return c
}

// requireClientCert rejects the connections whose certificate is invalid.
func (s *peerServer) requireClientCert(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.verifyPeer(r); !listener.AdmitClient(w, r, listener.Peer, err == nil) {
			s.rejections.record(r.RemoteAddr, err, time.Now())
			s.rejectRequest(w, r, http.StatusForbidden, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// verifyPeer checks the certificate of a connection against the current time and authorities, and then its
// name. Without authorities, every client passes.
func (s *peerServer) verifyPeer(r *http.Request) error {
	authorities := s.cfg.PeerCAs
	if s.cfg.CurrentCAs != nil {
		authorities = s.cfg.CurrentCAs()
	}
	if authorities == nil {
		return nil
	}

	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return errors.New("cluster routes require a client certificate")
	}
	if err := credentials.VerifyChain(r.TLS.PeerCertificates, authorities); err != nil {
		return err
	}
	return s.verifyName(r)
}

// verifyName checks that the certificate of a client is one that this node would accept from a peer's server.
// An authority usually signs the certificates of other services too.
func (s *peerServer) verifyName(r *http.Request) error {
	cert := r.TLS.PeerCertificates[0]
	if name := s.cfg.TLS.ServerName; name != "" {
		if err := cert.VerifyHostname(name); err != nil {
			return fmt.Errorf("client certificate is not for --cluster.tls-server-name: %w", err)
		}
		return nil
	}

	verifyAddr := func(addr string) error {
		host, _, _ := net.SplitHostPort(addr)
		return cert.VerifyHostname(host)
	}

	// A member may connect from another address than it advertises.
	isOfMember := func(e roster.Entry) bool { return verifyAddr(e.Addr) == nil }
	err := verifyAddr(r.RemoteAddr)
	if err != nil && !slices.ContainsFunc(s.state.listEntries(), isOfMember) {
		return fmt.Errorf("client certificate is not for its address; reissue it, or set --cluster.tls-server-name: %w", err)
	}
	return nil
}
