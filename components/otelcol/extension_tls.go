package otelcol

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/grafana/alloy/syntax/alloytypes"
	"go.opentelemetry.io/collector/config/configopaque"
	"go.opentelemetry.io/collector/config/configtls"
)

// serverTLS is the tls block of an otelcol.extension component. Its names are the Collector's.
type serverTLS struct {
	CAFile       string            `alloy:"ca_file,attr,optional"` // no effect
	CertFile     string            `alloy:"cert_file,attr,optional"`
	Cert         string            `alloy:"cert_pem,attr,optional"`
	KeyFile      string            `alloy:"key_file,attr,optional"`
	Key          alloytypes.Secret `alloy:"key_pem,attr,optional"`
	ClientCAFile string            `alloy:"client_ca_file,attr,optional"`
	MinVersion   string            `alloy:"min_version,attr,optional"`
	MaxVersion   string            `alloy:"max_version,attr,optional"`
}

// Validate returns all argument errors, joined.
func (t *serverTLS) Validate() error {
	var errs []error
	if (t.Cert == "") == (t.CertFile == "") {
		errs = append(errs, errors.New("exactly one of cert_pem and cert_file must be set"))
	}
	if (t.Key == "") == (t.KeyFile == "") {
		errs = append(errs, errors.New("exactly one of key_pem and key_file must be set"))
	}

	versions := configtls.Config{MinVersion: t.MinVersion, MaxVersion: t.MaxVersion}
	return errors.Join(append(errs, versions.Validate())...)
}

// loadConfig reads the files and returns the configuration of a server.
func (t *serverTLS) loadConfig(ctx context.Context) (*tls.Config, error) {
	cfg := configtls.ServerConfig{
		CertFile:     t.CertFile,
		CertPem:      configopaque.String(t.Cert),
		KeyFile:      t.KeyFile,
		KeyPem:       configopaque.String(t.Key),
		MinVersion:   t.MinVersion,
		MaxVersion:   t.MaxVersion,
		ClientCAFile: t.ClientCAFile,
	}
	return cfg.LoadTLSConfig(ctx)
}
