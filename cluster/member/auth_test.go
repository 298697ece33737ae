package member

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"
)

// newSignedRequest returns a request that s has signed, and its nonce.
func newSignedRequest(s signer, cluster, path string, body []byte) (*http.Request, string) {
	r := httptest.NewRequest(http.MethodPost, "http://peer"+path, bytes.NewReader(body))
	nonce := s.signRequest(r, cluster, body)
	return r, nonce
}

func newTestSigner(secret string) signer { return signer{deriveKey([]byte(secret), routesKey)} }

func TestRequestsNeedAValidSignature(t *testing.T) {
	ours := newTestSigner("0123456789abcdef")
	theirs := newTestSigner("0123456789abcdeF")
	none := signer{}
	body := []byte("letter")
	f := func(desc string, by signer, change func(*http.Request), want bool) {
		t.Helper()
		r, _ := newSignedRequest(by, "c", messagePath, body)
		change(r)
		if _, err := ours.verifyRequest(r, "c", body); (err == nil) != want {
			t.Errorf("%s: %v", desc, err)
		}
	}
	same := func(*http.Request) {}
	f("the same secret", ours, same, true)
	f("another secret", theirs, same, false)
	f("no secret", none, same, false)
	f("another route", ours, func(r *http.Request) { r.URL.Path = lifelinePath }, false)
	f("no nonce", ours, func(r *http.Request) {
		_, mac, _ := strings.Cut(r.Header.Get(signatureHeader), ".")
		r.Header.Set(signatureHeader, mac)
	}, false)

	r, _ := newSignedRequest(ours, "c", messagePath, body)
	if _, err := ours.verifyRequest(r, "d", body); err == nil {
		t.Error("a signature for another cluster is accepted")
	}
	if _, err := ours.verifyRequest(r, "c", []byte("letters")); err == nil {
		t.Error("a signature for another body is accepted")
	}
	r, _ = newSignedRequest(theirs, "c", messagePath, body)
	if _, err := none.verifyRequest(r, "c", body); err == nil {
		t.Error("a node without a secret accepts a signed request")
	}
	r, _ = newSignedRequest(none, "c", messagePath, body)
	if _, err := none.verifyRequest(r, "c", body); err != nil {
		t.Errorf("a node without a secret rejects an unsigned request: %v", err)
	}
}

// The signature of a response is not valid for a request either.
func TestResponseIsBoundToItsRequest(t *testing.T) {
	s := newTestSigner("0123456789abcdef")
	body := []byte("reply")
	r, nonce := newSignedRequest(s, "c", messagePath, nil)
	w := httptest.NewRecorder()
	s.signResponse(w, r, "c", nonce, body)
	resp := w.Result()
	resp.Request = &http.Request{URL: &url.URL{Path: messagePath}}
	if err := s.verifyResponse(resp, "c", nonce, body); err != nil {
		t.Error(err)
	}
	if s.verifyResponse(resp, "c", nonce+"x", body) == nil || s.verifyResponse(resp, "c", nonce, nil) == nil || s.verifyResponse(resp, "d", nonce, body) == nil {
		t.Error("a response to another request is accepted")
	}
	back := httptest.NewRequest(http.MethodPost, "http://peer"+messagePath, nil)
	back.Header.Set(signatureHeader, nonce+"."+resp.Header.Get(signatureHeader))
	if _, err := s.verifyRequest(back, "c", body); err == nil {
		t.Error("a reply passes as a request")
	}
}

// issueCert returns a certificate that parent signed, or that signed itself.
func issueCert(t *testing.T, until time.Time, parent *x509.Certificate, by *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: until.Add(-time.Hour), NotAfter: until, IsCA: parent == nil, BasicConstraintsValid: true}
	if parent == nil {
		parent, by = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	c, err = x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return c, key
}

func TestPeersNeedACertificateOfTheAuthority(t *testing.T) {
	soon, past := time.Now().Add(time.Minute), time.Now().Add(-time.Minute)
	ca, key := issueCert(t, soon, nil, nil)
	good, _ := issueCert(t, soon, ca, key)
	expired, _ := issueCert(t, past, ca, key)
	foreign, _ := issueCert(t, soon, nil, nil)
	authorities := x509.NewCertPool()
	authorities.AddCert(ca)
	f := func(desc, want string, chain ...*x509.Certificate) {
		t.Helper()
		err := verifyClientCert(&http.Request{TLS: &tls.ConnectionState{PeerCertificates: chain}}, authorities)
		if text := fmt.Sprint(err); !strings.Contains(text, want) {
			t.Errorf("%s: %s; want %q", desc, text, want)
		}
	}
	f("a good one", "<nil>", good)
	f("none", "require a client certificate")
	f("an expired one", "expired", expired)
	f("a foreign one", "unknown authority", foreign)
	if verifyClientCert(&http.Request{}, authorities) == nil || verifyClientCert(&http.Request{}, nil) != nil {
		t.Error("plain HTTP passes, or does not where no certificate is demanded")
	}
}

// The gossip and the routes use different keys.
func TestEveryPurposeHasItsKey(t *testing.T) {
	a, b := deriveKey([]byte("0123456789abcdef"), routesKey), deriveKey([]byte("0123456789abcdef"), gossipKey)
	if bytes.Equal(a, b) || len(a) != 32 || len(b) != 32 || deriveKey(nil, routesKey) != nil {
		t.Errorf("%x, %x", a, b)
	}
}

// Only the header that was computed for the request passes.
func FuzzSeal(f *testing.F) {
	s := newTestSigner("0123456789abcdef")
	good := "nonce." + s.computeMAC([]byte("x"), "request", "c", messagePath, "nonce")
	f.Add(good, []byte("x"))
	f.Add(good+"=", []byte("x"))
	f.Add("."+good, []byte("x"))
	f.Add("", []byte{})
	f.Add("..", []byte("x"))
	f.Fuzz(func(t *testing.T, header string, body []byte) {
		r := httptest.NewRequest(http.MethodPost, "http://peer"+messagePath, nil)
		r.Header.Set(signatureHeader, header)
		_, err := s.verifyRequest(r, "c", body)
		if passes := err == nil; passes != (header == good && string(body) == "x") {
			t.Errorf("%q with %q: %v", header, body, err)
		}
	})
}
