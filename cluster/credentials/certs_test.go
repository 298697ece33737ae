package credentials

import (
	"crypto/x509"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/testcert"
)

func TestStoreFollowsRenewalsAndAuthorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Certificates
		f := func(own, ca testcert.Certificate, after time.Duration, wantGeneration uint64, wantValid bool) {
			t.Helper()
			pool := x509.NewCertPool()
			pool.AddCert(ca.Pair.Leaf)
			s.Set(&own.Pair, pool)

			time.Sleep(after)
			if got, err := s.Generation(), s.Verify(testcert.ServerName); got != wantGeneration || (err == nil) != wantValid {
				t.Errorf("generation %d, error %v; want %d, valid: %t", got, err, wantGeneration, wantValid)
			}
		}

		ca := testcert.New("first")
		short, long := ca.Issue(time.Minute), ca.Issue(time.Hour)
		f(short, ca, 10*time.Second, 0, true)
		f(long, ca, 40*time.Second, 0, true)
		f(long, ca, 5*time.Second, 1, true) // before short expires
		f(long, ca, time.Hour, 1, false)

		renewed := ca.Issue(time.Hour)
		f(renewed, ca, 0, 2, true)

		if err := s.Verify("other.test"); err == nil {
			t.Error("the certificate is valid for another name")
		}

		other := testcert.New("second")
		f(renewed, other, 0, 2, false)
		f(renewed, other, Propagation, 3, false)
	})
}
