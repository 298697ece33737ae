package web

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/base/charset"
)

// Options are the arguments of the http block. The zero value is plain HTTP without authentication.
//
//	http {
//	  tls { cert_file = "…"  key_file = "…" }
//	  auth {
//	    basic  { username = "…"  password = "…" }
//	    filter { paths = ["/metrics"] }
//	  }
//	}
type Options struct {
	Auth *AuthOptions `alloy:"auth,block,optional"`
	TLS  *TLSOptions  `alloy:"tls,block,optional"`
}

// AuthOptions configure authentication.
type AuthOptions struct {
	Basic  *BasicOptions  `alloy:"basic,block,optional"`
	Filter *FilterOptions `alloy:"filter,block,optional"`
}

// BasicOptions are the credentials for basic authentication.
type BasicOptions struct {
	Username string            `alloy:"username,attr"`
	Password alloytypes.Secret `alloy:"password,attr"`
}

// FilterOptions select the paths that require authentication.
type FilterOptions struct {
	Paths                []string `alloy:"paths,attr,optional"`                       // prefixes
	AuthenticateMatching bool     `alloy:"authenticate_matching_paths,attr,optional"` // true: Paths require it; false: all other paths do
}

// SetToDefault sets the defaults of an empty block.
func (f *FilterOptions) SetToDefault() { *f = FilterOptions{AuthenticateMatching: true} }

// TLSOptions configure the server certificate and client authentication. Files are read when the
// options are applied, and again at every reload. The certificate, the key and the client CAs are
// each given either inline or as a file. min_version defaults to TLS12; empty lists select the
// defaults of crypto/tls.
type TLSOptions struct {
	CertPEM          string             `alloy:"cert_pem,attr,optional"`
	CertFile         string             `alloy:"cert_file,attr,optional"`
	KeyPEM           alloytypes.Secret  `alloy:"key_pem,attr,optional"`
	KeyFile          string             `alloy:"key_file,attr,optional"`
	ClientCAPEM      string             `alloy:"client_ca_pem,attr,optional"`
	ClientCAFile     string             `alloy:"client_ca_file,attr,optional"`
	ClientAuthType   string             `alloy:"client_auth_type,attr,optional"`
	CipherSuites     []string           `alloy:"cipher_suites,attr,optional"`
	CurvePreferences []string           `alloy:"curve_preferences,attr,optional"`
	MinVersion       string             `alloy:"min_version,attr,optional"`
	MaxVersion       string             `alloy:"max_version,attr,optional"`
	WindowsFilter    *WindowsCertFilter `alloy:"windows_certificate_filter,block,optional"`
}

// WindowsCertFilter is always rejected: it selects certificates from the Windows certificate store.
type WindowsCertFilter struct {
	Server *struct {
		Store             string        `alloy:"store,attr,optional"`
		SystemStore       string        `alloy:"system_store,attr,optional"`
		IssuerCommonNames []string      `alloy:"issuer_common_names,attr,optional"`
		TemplateID        string        `alloy:"template_id,attr,optional"`
		RefreshInterval   time.Duration `alloy:"refresh_interval,attr,optional"`
	} `alloy:"server,block,optional"`
	Client *struct {
		IssuerCommonNames []string `alloy:"issuer_common_names,attr,optional"`
		SubjectRegEx      string   `alloy:"subject_regex,attr,optional"`
		TemplateID        string   `alloy:"template_id,attr,optional"`
	} `alloy:"client,block,optional"`
}

// Validate returns all errors in o that can be detected without reading a file.
func (o *Options) Validate() error {
	var errs []error
	if o.Auth != nil && o.Auth.Basic != nil {
		errs = append(errs, o.Auth.Basic.Validate())
	}
	if o.TLS != nil {
		errs = append(errs, o.TLS.Validate())
	}
	return errors.Join(errs...)
}

// Validate rejects an empty username or password, which would give no protection.
func (b *BasicOptions) Validate() error {
	var errs []error
	if b.Username == "" {
		errs = append(errs, errors.New("username must not be empty"))
	}
	if b.Password == "" {
		errs = append(errs, errors.New("password must not be empty"))
	}
	return errors.Join(errs...)
}

// Validate checks the tls block. It is separate from Options.Validate so that its errors are
// reported even if another block is invalid.
func (t *TLSOptions) Validate() error {
	var errs []error
	rejectIf := func(invalid bool, reason string) {
		if invalid {
			errs = append(errs, errors.New("tls: "+reason))
		}
	}

	rejectIf(t.CertPEM != "" && t.CertFile != "", "cert_pem and cert_file exclude each other")
	rejectIf(t.CertPEM == "" && t.CertFile == "", "one of cert_pem and cert_file is needed")
	rejectIf(t.KeyPEM != "" && t.KeyFile != "", "key_pem and key_file exclude each other")
	rejectIf(t.KeyPEM == "" && t.KeyFile == "", "one of key_pem and key_file is needed")
	rejectIf(t.ClientCAPEM != "" && t.ClientCAFile != "", "client_ca_pem and client_ca_file exclude each other")
	rejectIf(t.WindowsFilter != nil, "windows_certificate_filter cannot work: divvy reads no Windows certificate store")

	_, err := t.baseConfig()
	return errors.Join(append(errs, err)...)
}

// baseConfig returns the part of the TLS configuration that needs no file, and all its errors.
// Validate and loadConfig both call it, so that they agree.
func (t *TLSOptions) baseConfig() (*tls.Config, error) {
	var errs []error
	cfg := &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	cfg.MinVersion = lookupEnum("min_version", t.MinVersion, tlsVersions(), tls.VersionTLS12, &errs)
	cfg.MaxVersion = lookupEnum("max_version", t.MaxVersion, tlsVersions(), 0, &errs)
	cfg.ClientAuth = lookupEnum("client_auth_type", t.ClientAuthType, clientAuthTypes(), tls.NoClientCert, &errs)

	for _, name := range t.CipherSuites {
		cfg.CipherSuites = append(cfg.CipherSuites, lookupEnum("cipher_suites", name, cipherSuites(), 0, &errs))
	}
	for _, name := range t.CurvePreferences {
		cfg.CurvePreferences = append(cfg.CurvePreferences, lookupEnum("curve_preferences", name, curveIDs(), 0, &errs))
	}

	if cfg.MaxVersion != 0 && cfg.MaxVersion < cfg.MinVersion {
		errs = append(errs, errors.New("tls: max_version is below min_version"))
	}
	hasClientCA := t.ClientCAPEM != "" || t.ClientCAFile != ""
	if hasClientCA && cfg.ClientAuth == tls.NoClientCert {
		errs = append(errs, errors.New("tls: a client CA is set, but client_auth_type requests no client certificate"))
	}

	return cfg, errors.Join(errs...)
}

// loadConfig returns the TLS configuration; it reads the files that t names.
func (t *TLSOptions) loadConfig() (*tls.Config, error) {
	cfg, err := t.baseConfig()
	if err != nil {
		return nil, err
	}

	certPEM, certErr := textOrFile(t.CertPEM, t.CertFile)
	keyPEM, keyErr := textOrFile(string(t.KeyPEM), t.KeyFile)
	caPEM, caErr := textOrFile(t.ClientCAPEM, t.ClientCAFile)
	if err := errors.Join(certErr, keyErr, caErr); err != nil {
		return nil, fmt.Errorf("read TLS files: %w", err)
	}

	cert, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("load TLS certificate: %w", err)
	}
	cfg.Certificates = []tls.Certificate{cert}

	if len(caPEM) > 0 {
		cfg.ClientCAs = x509.NewCertPool()
		if !cfg.ClientCAs.AppendCertsFromPEM(caPEM) {
			return nil, errors.New("load client CAs: no certificate in client_ca_pem or client_ca_file")
		}
	}
	return cfg, nil
}

// textOrFile returns text, or the content of file if that is set.
func textOrFile(text, file string) ([]byte, error) {
	if file != "" {
		return charset.ReadStream(file)
	}
	return []byte(text), nil
}

// lookupEnum returns the value for name, or fallback if name is empty. For an unknown name, it
// appends an error that lists the valid ones to errs.
func lookupEnum[T any](argument, name string, known map[string]T, fallback T, errs *[]error) T {
	if name == "" {
		return fallback
	}
	if v, ok := known[name]; ok {
		return v
	}

	names := make([]string, 0, len(known))
	for n := range known {
		names = append(names, n)
	}
	slices.Sort(names)
	*errs = append(*errs, fmt.Errorf("tls: %s %q is none of %v", argument, name, names))
	return fallback
}

func tlsVersions() map[string]uint16 {
	return map[string]uint16{
		"TLS10": tls.VersionTLS10,
		"TLS11": tls.VersionTLS11,
		"TLS12": tls.VersionTLS12,
		"TLS13": tls.VersionTLS13,
	}
}

func clientAuthTypes() map[string]tls.ClientAuthType {
	return map[string]tls.ClientAuthType{
		"NoClientCert":               tls.NoClientCert,
		"RequestClientCert":          tls.RequestClientCert,
		"RequireAnyClientCert":       tls.RequireAnyClientCert,
		"VerifyClientCertIfGiven":    tls.VerifyClientCertIfGiven,
		"RequireAndVerifyClientCert": tls.RequireAndVerifyClientCert,
	}
}

// cipherSuites returns the suites that crypto/tls considers secure. The suites for TLS13 cannot be
// configured.
func cipherSuites() map[string]uint16 {
	known := map[string]uint16{}
	for _, suite := range tls.CipherSuites() {
		known[suite.Name] = suite.ID
	}
	return known
}

func curveIDs() map[string]tls.CurveID {
	return map[string]tls.CurveID{
		"CurveP256":      tls.CurveP256,
		"CurveP384":      tls.CurveP384,
		"CurveP521":      tls.CurveP521,
		"X25519":         tls.X25519,
		"X25519MLKEM768": tls.X25519MLKEM768,
	}
}
