package member

import (
	"bytes"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"net/http"
	"strings"

	"github.com/divvy-collector/divvy/cluster/credentials"
)

// Two keys are derived from the secret. memberlist encrypts and authenticates the gossip with the
// first. Messages, lifelines and queries are signed with the second:
//
//	Divvy-Seal: nonce "." HMAC-SHA256(key, "request", cluster, path, nonce, body)
//	Divvy-Seal: HMAC-SHA256(key, "reply", cluster, path, nonce, body)
//
// The nonce binds a response to its request. The pulses of a lifeline are not signed individually.
// A recorded request can be replayed for as long as the secret is in use. Outdated entries are
// ignored and queries have no effect, but a component receives a replayed message again.
const (
	gossipKey = "divvy cluster gossip 1"
	routesKey = "divvy cluster routes 1"

	signatureHeader = "Divvy-Seal"
	clusterHeader   = "Divvy-Cluster"
)

// deriveKey returns the key for a purpose, or nil without a secret.
func deriveKey(secret []byte, purpose string) []byte {
	if len(secret) == 0 {
		return nil
	}

	key, err := hkdf.Key(sha256.New, secret, nil, purpose, 32)
	if err != nil {
		panic("BUG: derive key: " + err.Error())
	}
	return key
}

// A signer signs and verifies requests and responses. Without a key it adds no signature and
// accepts all unsigned requests.
type signer struct{ key []byte }

// computeMAC returns the HMAC of the parts and then the body, each prefixed with its length.
func (s signer) computeMAC(body []byte, parts ...string) string {
	h := hmac.New(sha256.New, s.key)
	write := func(part []byte) {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(part))))
		h.Write(part)
	}

	for _, p := range parts {
		write([]byte(p))
	}
	write(body)
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

// signRequest signs a request and returns its nonce.
func (s signer) signRequest(r *http.Request, cluster string, body []byte) (nonce string) {
	r.Header.Set(clusterHeader, cluster)
	if s.key == nil {
		return ""
	}

	nonce = rand.Text()
	r.Header.Set(signatureHeader, nonce+"."+s.computeMAC(body, "request", cluster, r.URL.Path, nonce))
	return nonce
}

// verifyRequest checks the signature of a request and returns its nonce. Without a key it rejects
// signed requests, because their sender would reject the response.
func (s signer) verifyRequest(r *http.Request, cluster string, body []byte) (nonce string, err error) {
	isSigned := r.Header.Get(signatureHeader) != ""
	switch {
	case s.key == nil && isSigned:
		return "", errors.New("request is signed with a secret, and this node has none: see --cluster.secret-file")
	case s.key == nil:
		return "", nil
	case !isSigned:
		return "", errors.New("request is not signed, and this cluster has a secret: see --cluster.secret-file")
	}

	nonce, mac, _ := strings.Cut(r.Header.Get(signatureHeader), ".")
	want := s.computeMAC(body, "request", cluster, r.URL.Path, nonce)
	if !hmac.Equal([]byte(mac), []byte(want)) {
		return "", errors.New("request is signed with another secret than this cluster's")
	}
	return nonce, nil
}

// signResponse signs the response to the request with that nonce.
func (s signer) signResponse(w http.ResponseWriter, r *http.Request, cluster, nonce string, body []byte) {
	if s.key != nil {
		w.Header().Set(signatureHeader, s.computeMAC(body, "reply", cluster, r.URL.Path, nonce))
	}
}

// verifyResponse checks the signature of a response.
func (s signer) verifyResponse(resp *http.Response, cluster, nonce string, body []byte) error {
	if s.key == nil {
		return nil
	}

	want := s.computeMAC(body, "reply", cluster, resp.Request.URL.Path, nonce)
	if !hmac.Equal([]byte(resp.Header.Get(signatureHeader)), []byte(want)) {
		return errors.New("response is not signed with this cluster's secret")
	}
	return nil
}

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

// verifyClientCert checks that the client has a certificate from one of the authorities. If
// authorities is nil, every client passes.
func verifyClientCert(r *http.Request, authorities *x509.CertPool) error {
	if authorities == nil {
		return nil
	}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return errors.New("cluster routes require a client certificate")
	}
	return credentials.VerifyChain(r.TLS.PeerCertificates, authorities)
}

// firstLine returns the first line of b, at most 200 bytes.
func firstLine(b []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(b), []byte("\n"))
	return string(line[:min(len(line), 200)])
}
