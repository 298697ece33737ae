package args

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// TLS is the block tls_config of a client. Of each pair of text and file at
// most one may be set; files are read again when they change.
type TLS struct {
	// The trusted CAs; by default the system's.
	CA     string `alloy:"ca_pem,attr,optional"`
	CAFile string `alloy:"ca_file,attr,optional"`

	// The client's own certificate and its key, both or none.
	Cert     string            `alloy:"cert_pem,attr,optional"`
	CertFile string            `alloy:"cert_file,attr,optional"`
	Key      alloytypes.Secret `alloy:"key_pem,attr,optional"`
	KeyFile  string            `alloy:"key_file,attr,optional"`

	ServerName         string     `alloy:"server_name,attr,optional"`          // in the server's certificate; empty: the host of the URL
	InsecureSkipVerify bool       `alloy:"insecure_skip_verify,attr,optional"` // accept any certificate
	MinVersion         TLSVersion `alloy:"min_version,attr,optional"`
	CipherSuites       []string   `alloy:"cipher_suites,attr,optional"` // Go's names; empty: its default suites
}

// TLSVersion is TLS10, TLS11, TLS12 or TLS13; empty leaves it to the library.
type TLSVersion string

// UnmarshalText accepts the names of versions.
func (v *TLSVersion) UnmarshalText(text []byte) error {
	if _, known := config.TLSVersions[string(text)]; !known && len(text) > 0 {
		names := slices.Sorted(maps.Keys(config.TLSVersions))
		return fmt.Errorf("unknown TLS version %q: use one of %s", text, strings.Join(names, ", "))
	}
	*v = TLSVersion(text)
	return nil
}

// MarshalText returns the name of the version.
func (v TLSVersion) MarshalText() ([]byte, error) { return []byte(v), nil }

// Prometheus returns t for the client of the Prometheus libraries. Pass it to httpauth.NewTLSConfig,
// because config.NewTLSConfig rejects cipher suites.
func (t *TLS) Prometheus() config.TLSConfig {
	c := config.TLSConfig{
		CA:                 normalisePEM(t.CA),
		CAFile:             t.CAFile,
		Cert:               normalisePEM(t.Cert),
		CertFile:           t.CertFile,
		Key:                config.Secret(normalisePEM(string(t.Key))),
		KeyFile:            t.KeyFile,
		ServerName:         t.ServerName,
		InsecureSkipVerify: t.InsecureSkipVerify,
		MinVersion:         config.TLSVersions[string(t.MinVersion)],
	}
	httpauth.SetCipherSuites(&c, t.CipherSuites)
	return c
}

// FindDefects implements component.DefectFinder for the certificates that are given as text.
func (t TLS) FindDefects() []component.Defect {
	c := t.Prometheus()
	_, err := config.NewTLSConfig(&config.TLSConfig{CA: c.CA})
	defects := component.ListDefect(err, "ca_pem")

	if c.Cert != "" && c.Key != "" {
		_, err := tls.X509KeyPair([]byte(c.Cert), []byte(c.Key))
		defects = append(defects, component.ListDefect(err, "cert_pem")...)
	}
	return defects
}

// normalisePEM reformats certificates or a key so that the library skips no block.
func normalisePEM(content string) string {
	if content == "" || charset.CheckPEM([]byte(content)) == nil {
		return content
	}

	b, err := charset.PEM([]byte(content))
	if err != nil || !bytes.Contains(b, []byte("-----BEGIN ")) {
		return content // the library reports the error
	}
	return string(b)
}

// checkPEMFile reports a file of which the library would skip a part. An unreadable file is not an
// error, because it may exist only on the machine that runs the configuration.
func checkPEMFile(name, path string) error {
	if path == "" {
		return nil
	}

	content, err := os.ReadFile(path)
	if err != nil {
		return nil
	}

	if err := charset.CheckPEM(content); err != nil {
		return fmt.Errorf("%s %s: %w", name, path, err)
	}
	return nil
}

// Validate reports values given both inline and as a file, malformed PEM files, a certificate
// without a key or vice versa, and unknown cipher suites.
func (t *TLS) Validate() error { return t.validate("tls_config") }

// validate is Validate for a block of that name.
func (t *TLS) validate(block string) error {
	var errs []error
	checkExclusive := func(name string, pem, file bool) {
		if pem && file {
			errs = append(errs, fmt.Errorf("at most one of %s > %s_pem and %s_file may be set", block, name, name))
		}
	}
	checkExclusive("ca", t.CA != "", t.CAFile != "")
	checkExclusive("cert", t.Cert != "", t.CertFile != "")
	checkExclusive("key", t.Key != "", t.KeyFile != "")

	errs = append(errs, checkPEMFile(block+" > ca_file", t.CAFile),
		checkPEMFile(block+" > cert_file", t.CertFile), checkPEMFile(block+" > key_file", t.KeyFile))

	cert := t.Cert != "" || t.CertFile != ""
	key := t.Key != "" || t.KeyFile != ""
	if cert && !key {
		errs = append(errs, fmt.Errorf("%s has a certificate but no key: set key_pem or key_file", block))
	}
	if key && !cert {
		errs = append(errs, fmt.Errorf("%s has a key but no certificate: set cert_pem or cert_file", block))
	}

	if _, err := httpauth.ParseCipherSuites(t.CipherSuites); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w", block, err))
	}
	return errors.Join(errs...)
}
