package web

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/cluster/member"
)

// clusterRoutes are the path prefixes of requests from peers: gossip, and divvy's own protocols.
var clusterRoutes = [...]string{"/api/v1/ckit/transport/", "/api/v1/divvy/"}

func isClusterRoute(urlPath string) bool {
	return slices.ContainsFunc(clusterRoutes[:], func(prefix string) bool { return strings.HasPrefix(urlPath, prefix) })
}

// servePeer passes a request to the cluster. No peer is a browser, so a page cannot reach these
// routes even by a name that divvy does not check.
func (s *Server) servePeer(w http.ResponseWriter, r *http.Request) {
	switch {
	case listener.IsBrowser(r):
		http.Error(w, "only the nodes of the cluster use this path", http.StatusForbidden)
	case s.peers == nil:
		http.Error(w, "clustering is disabled", http.StatusNotFound)
	default:
		s.peers.ServeHTTP(w, r)
	}
}

// AdmitPeers makes the listener request client certificates and accept any that are signed by
// authorities (PEM; nil requests none), regardless of the http block's client settings. The cluster
// decides whether a peer must present one. It takes effect with Apply or Refresh.
func (l *Listener) AdmitPeers(authorities []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peerCAs = authorities
}

// admitPeers adds the peers' CAs to the TLS configuration of the http block. Users are still
// verified against the block's CAs only: see acceptsClientCert.
func (a *accessConfig) admitPeers(authorities []byte) error {
	if a.tls == nil {
		return errors.New("--cluster.enable-tls needs a tls block here: peers connect over TLS")
	}

	roots := a.tls.ClientCAs
	switch a.tls.ClientAuth {
	case tls.NoClientCert:
		a.tls.ClientAuth = tls.RequestClientCert
	case tls.VerifyClientCertIfGiven, tls.RequireAndVerifyClientCert:
		if roots == nil { // crypto/tls treats nil as the system pool
			var err error
			if roots, err = x509.SystemCertPool(); err != nil {
				return fmt.Errorf("read the system's CA certificates: %w", err)
			}
		}
		a.userCAs = roots
	}

	if roots == nil {
		roots = x509.NewCertPool()
	}

	// Advertise the CA names even if the handshake does not verify certificates, so that browsers
	// do not offer unrelated ones.
	a.tls.ClientCAs = roots.Clone()
	if !a.tls.ClientCAs.AppendCertsFromPEM(authorities) {
		return errors.New("--cluster.tls-ca-path holds no certificate")
	}
	return nil
}

// acceptsClientCert reports whether the client certificate of r, if any, is valid for a user. The
// TLS handshake also accepts the certificates of peers.
func (a *accessConfig) acceptsClientCert(r *http.Request) bool {
	if a.userCAs == nil || r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return true
	}

	intermediates := x509.NewCertPool()
	for _, cert := range r.TLS.PeerCertificates[1:] {
		intermediates.AddCert(cert)
	}

	_, err := r.TLS.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots:         a.userCAs,
		Intermediates: intermediates,
		KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	})
	return err == nil
}

// A peerInfo is a cluster node as the API shows it, plus details that are not encoded.
type peerInfo struct {
	Name   string `json:"name"`
	Addr   string `json:"addr"`
	IsSelf bool   `json:"isSelf"`
	State  string `json:"state"` // viewer, participant or terminating

	Since   time.Time `json:"-"` // when State was entered; zero if unknown
	Version string    `json:"-"`
	Zone    string    `json:"-"`
}

// clusterPeers returns the nodes, sorted by name. Without clustering, it returns only this node.
func clusterPeers(cfg Config) []peerInfo {
	if cfg.Node == nil {
		return []peerInfo{{Name: cfg.Self, Addr: cfg.Listener.Addr(), IsSelf: true, State: "participant"}}
	}

	list := []peerInfo{}
	for _, p := range cfg.Node.Peers() {
		if !p.Entry.Until.IsZero() {
			p.State = "terminating" // it still serves, but has announced that it is leaving
		}
		list = append(list, peerInfo{
			Name:    p.Name,
			Addr:    p.Addr,
			IsSelf:  p.Self,
			State:   p.State,
			Since:   stateSince(p),
			Version: p.Entry.Version,
			Zone:    p.Entry.Zone,
		})
	}
	return list
}

// stateSince returns when a node entered its state. It returns the zero time for nodes that run
// other software and for leaving nodes.
func stateSince(p member.Peer) time.Time {
	switch p.State {
	case "participant":
		return p.Entry.From
	case "viewer":
		if p.Entry.Instance != 0 {
			return p.Entry.Instance.Started()
		}
	}
	return time.Time{}
}

// clusterNotices returns the problems with this node's cluster membership.
func clusterNotices(cfg Config) []string {
	if cfg.Node == nil {
		return nil
	}
	err := cfg.Node.Health()
	if err == nil {
		return nil
	}

	reasons := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		reasons = joined.Unwrap()
	}

	list := make([]string, len(reasons))
	for i, reason := range reasons {
		list[i] = reason.Error()
	}
	return list
}

// peersJSON returns the nodes as the API shows them.
func peersJSON(cfg Config) ([]byte, error) { return json.Marshal(clusterPeers(cfg)) }

// listPeers serves the nodes of the cluster.
func (s *Server) listPeers(w http.ResponseWriter, _ *http.Request) { writeJSON(w, clusterPeers(s.cfg)) }
