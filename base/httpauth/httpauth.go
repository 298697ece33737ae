// Package httpauth turns the configuration of Prometheus' HTTP client into header fields and a TLS
// configuration, for clients that do not use net/http. For the others it adds what Prometheus'
// client lacks, and has the policy for redirects that all clients share.
package httpauth

import (
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/common/config"
	"golang.org/x/net/http/httpguts"

	"github.com/divvy-collector/divvy/base/charset"
)

// Credentials are the current TLS configuration and header fields. They are immutable.
type Credentials struct {
	TLS           *tls.Config // the pointer changes when the certificates do
	Header        string      // the lines of http_headers, each with its CRLF
	Authorization string      // that line, for requests without their own; may be empty
}

// A Source loads Credentials. It is safe for concurrent use.
type Source struct {
	cfg   config.HTTPClientConfig
	paths []string

	mu       sync.Mutex
	contents map[string]string // by path
	tls      *tls.Config       // nil: outdated
	current  *Credentials      // nil: outdated
}

// New returns a Source, or nil if cfg needs net/http.
func New(cfg config.HTTPClientConfig) *Source {
	if cfg.OAuth2 != nil || cfg.ProxyURL.URL != nil || cfg.ProxyFromEnvironment {
		return nil
	}

	paths := append(listTLSFiles(cfg.TLSConfig), cfg.BearerTokenFile)
	if a := cfg.Authorization; a != nil {
		paths = append(paths, a.CredentialsFile)
	}
	if b := cfg.BasicAuth; b != nil {
		paths = append(paths, b.UsernameFile, b.PasswordFile)
	}
	for name, h := range listHeaders(cfg) {
		if !httpguts.ValidHeaderFieldName(name) || slices.Contains(specialFields, http.CanonicalHeaderKey(name)) {
			return nil
		}
		paths = append(paths, h.Files...)
	}

	return &Source{
		cfg:      cfg,
		paths:    slices.DeleteFunc(paths, func(p string) bool { return p == "" }),
		contents: map[string]string{},
	}
}

// specialFields get special treatment from net/http or Prometheus' client.
var specialFields = []string{
	"Accept-Encoding", "Authorization", "Connection", "Content-Length", "Expect", "Host", "Keep-Alive",
	"Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "User-Agent",
}

func listTLSFiles(c config.TLSConfig) []string { return []string{c.CAFile, c.CertFile, c.KeyFile} }

func listHeaders(cfg config.HTTPClientConfig) map[string]config.Header {
	if cfg.HTTPHeaders == nil {
		return nil
	}
	return cfg.HTTPHeaders.Headers
}

// InheritTLS takes over the TLS configuration of an earlier Source with the same certificates, so
// that a new token does not replace the connections. It must be called before Load.
func (s *Source) InheritTLS(earlier *Source) {
	if s == nil || earlier == nil || s.cfg.TLSConfig != earlier.cfg.TLSConfig {
		return
	}

	if !earlier.mu.TryLock() { // it may wait for a file
		return
	}
	defer earlier.mu.Unlock()

	s.tls = earlier.tls
	s.contents = maps.Clone(earlier.contents)
}

// ReadsFiles reports whether Load may block.
func (s *Source) ReadsFiles() bool { return len(s.paths) > 0 }

// Load reads all files, so a rotation applies to the next request.
func (s *Source) Load() (_ *Credentials, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, path := range s.paths {
		if err := s.readFile(path); err != nil {
			return nil, err
		}
	}

	if s.tls == nil {
		if s.tls, err = NewTLSConfig(s.cfg.TLSConfig); err != nil {
			return nil, err
		}
	}
	if s.current == nil {
		s.current, err = s.buildCredentials()
	}
	return s.current, err
}

// readFile updates the content of a file, and discards the values that depend on an older one.
func (s *Source) readFile(path string) error {
	content, err := charset.ReadSecret(path)
	if err != nil {
		return err
	}

	if s.contents[path] != content {
		s.contents[path] = content
		s.current = nil
		if slices.Contains(listTLSFiles(s.cfg.TLSConfig), path) {
			s.tls = nil
		}
	}
	return nil
}

func (s *Source) buildCredentials() (*Credentials, error) {
	c := &Credentials{TLS: s.tls}
	authorization := s.formatAuthorization()
	if authorization != "" {
		c.Authorization = "Authorization: " + authorization + "\r\n"
	}

	valid := httpguts.ValidHeaderFieldValue(authorization)
	for name, h := range listHeaders(s.cfg) {
		values := slices.Clone(h.Values)
		for _, secret := range h.Secrets {
			values = append(values, string(secret))
		}
		for _, path := range h.Files {
			values = append(values, s.contents[path])
		}
		for _, value := range values {
			c.Header += http.CanonicalHeaderKey(name) + ": " + value + "\r\n"
			valid = valid && httpguts.ValidHeaderFieldValue(value)
		}
	}

	if !valid {
		return nil, errors.New("a header field has an invalid value")
	}
	return c, nil
}

// formatAuthorization returns the value of the field, with the precedence of Prometheus' client.
func (s *Source) formatAuthorization() string {
	choose := func(text config.Secret, path string) string { return cmp.Or(string(text), s.contents[path]) }
	switch b, a := s.cfg.BasicAuth, s.cfg.Authorization; {
	case b != nil:
		pair := choose(config.Secret(b.Username), b.UsernameFile) + ":" + choose(b.Password, b.PasswordFile)
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(pair))
	case s.cfg.BearerToken != "" || s.cfg.BearerTokenFile != "":
		return "Bearer " + choose(s.cfg.BearerToken, s.cfg.BearerTokenFile)
	case a != nil:
		return cmp.Or(strings.TrimSpace(a.Type), "Bearer") + " " + choose(a.Credentials, a.CredentialsFile)
	}
	return ""
}
