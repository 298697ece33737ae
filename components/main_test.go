//go:debug x509usefallbackroots=1

package components

import (
	"crypto/x509"
	"testing"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/httpauth"
)

func TestMain(m *testing.M) {
	httpauth.ConfigureLibraries() // as cmd/divvy does

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(publicCert.CertPEM)
	x509.SetFallbackRoots(roots)

	// The discoverer sleeps for 15 seconds after an error, even if it is cancelled.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/prometheus/prometheus/discovery/consul.(*Discovery).initialize"))
}
