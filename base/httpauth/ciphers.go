package httpauth

import (
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/config"
)

// A config.TLSConfig has no field for cipher suites, but it is all that the discoverers and probers
// of other projects accept. So the suites travel in CARef, after this prefix. That field names an
// entry of a secret manager, which divvy does not have. A client that does not pass through
// buildTLSConfig rejects the field, so the suites are never ignored.
const suitesPrefix = "cipher_suites="

// SetCipherSuites makes the clients of c offer only the named suites, up to TLS 1.2. Without names
// they offer Go's default suites.
func SetCipherSuites(c *config.TLSConfig, names []string) {
	if len(names) > 0 {
		c.CARef = suitesPrefix + strings.Join(names, ",")
	}
}

// ParseCipherSuites returns the IDs of suites that have Go's names. It accepts insecure ones too.
func ParseCipherSuites(names []string) ([]uint16, error) {
	known := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())

	var ids []uint16
	for _, name := range names {
		at := slices.IndexFunc(known, func(s *tls.CipherSuite) bool { return s.Name == name })
		if at < 0 {
			return nil, fmt.Errorf("unknown cipher suite %q in cipher_suites: use Go's names, such as TLS_RSA_WITH_AES_128_GCM_SHA256", name)
		}
		ids = append(ids, known[at].ID)
	}
	return ids, nil
}

// NewTLSConfig is like config.NewTLSConfig, with the suites of SetCipherSuites.
func NewTLSConfig(c config.TLSConfig) (*tls.Config, error) {
	return buildTLSConfig(context.Background(), &c)
}

// buildTLSConfig is a config.NewTLSConfigFunc. It removes the suites from c, which is the client's
// own copy, because the library goes on to look up CARef.
func buildTLSConfig(ctx context.Context, c *config.TLSConfig, options ...config.TLSConfigOption) (*tls.Config, error) {
	names, hasSuites := strings.CutPrefix(c.CARef, suitesPrefix)
	if !hasSuites {
		return config.NewTLSConfigWithContext(ctx, c, options...)
	}
	c.CARef = ""

	out, err := config.NewTLSConfigWithContext(ctx, c, options...)
	if err != nil {
		return nil, err
	}
	out.CipherSuites, err = ParseCipherSuites(strings.Split(names, ","))
	return out, err
}
