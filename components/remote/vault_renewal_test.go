package remote

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A leasingVault issues tokens with a lease of 90 seconds. It is an http.RoundTripper.
type leasingVault struct {
	start     time.Time
	maxLogins int
	fail      func(path string, elapsed time.Duration) int // a status to fail with, or 0

	logins   int
	expiry   time.Time
	lastRead time.Duration
}

func (v *leasingVault) RoundTrip(r *http.Request) (*http.Response, error) {
	w, path := httptest.NewRecorder(), r.URL.Path
	login := strings.Contains(path, "/login")
	switch status := v.fail(path, time.Since(v.start)); {
	case status != 0:
		w.WriteHeader(status)
	case login && v.logins == v.maxLogins:
		w.WriteHeader(http.StatusBadRequest)
	case !login && !time.Now().Before(v.expiry):
		w.WriteHeader(http.StatusForbidden)
	case login || strings.HasSuffix(path, "/renew-self"):
		if login {
			v.logins++
		}
		v.expiry = time.Now().Add(90 * time.Second)
		fmt.Fprint(w, `{"auth": {"client_token": "t", "lease_duration": 90, "renewable": true}}`)
	default:
		v.lastRead = time.Since(v.start)
		fmt.Fprint(w, `{"data": {"data": {"user": "me"}}}`)
	}
	return w.Result(), nil
}

// runWithVault runs remote.vault for ten minutes and returns its health.
func runWithVault(t *testing.T, v *leasingVault) (health component.Health) {
	synctest.Test(t, func(t *testing.T) {
		var a vaultArguments
		body := "server = \"http://127.0.0.1\"\npath = \"secret/db\"\nreread_frequency = \"10s\"\nclient_options { max_retries = 0 }\n"
		if err := componenttest.Evaluate(t, body+userPass, &a, nil); err != nil {
			t.Fatal(err)
		}
		e, _, _ := componenttest.NewEnv(t)
		instance, err := newRemoteVault(e, a)
		if err != nil {
			t.Fatal(err)
		}
		poll, _ := instance.(*remoteVault).poll.Get()
		poll.client.http.Transport, v.start = v, time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if err := instance.Run(ctx); err != nil {
			t.Error(err)
		}
		health = instance.(*remoteVault).Health()
	})
	return health
}

// The first renewal is due after 60 seconds, and the lease ends after 90.
func TestRemoteVaultKeepsTokenUntilLeaseEnds(t *testing.T) {
	f := func(name string, v leasingVault, wantLogins int, wantReadUntil time.Duration, wantHealthy bool) {
		t.Helper()
		health := runWithVault(t, &v)
		if v.logins != wantLogins || v.lastRead < wantReadUntil || (health.State == component.Healthy) != wantHealthy {
			t.Errorf("%s: %d logins, last read after %s, health %v", name, v.logins, v.lastRead, health)
		}
	}
	failBetween := func(status int, suffix string, from, to time.Duration) func(string, time.Duration) int {
		return func(path string, elapsed time.Duration) int {
			if strings.HasSuffix(path, suffix) && elapsed >= from*time.Second && elapsed < to*time.Second {
				return status
			}
			return 0
		}
	}
	const end = 590 * time.Second
	f("short outage", leasingVault{maxLogins: 1, fail: failBetween(503, "", 59, 65)}, 1, end, true)
	f("outage until just before the expiry", leasingVault{maxLogins: 1, fail: failBetween(503, "", 5, 88)}, 1, end, true)
	f("rate limit", leasingVault{maxLogins: 9, fail: failBetween(429, "/renew-self", 59, 65)}, 1, end, true)
	f("outage beyond the expiry", leasingVault{maxLogins: 9, fail: failBetween(503, "", 59, 200)}, 2, end, true)
	f("renewal rejected", leasingVault{maxLogins: 9, fail: failBetween(403, "/renew-self", 59, 65)}, 2, end, true)
	f("renewal and login rejected", leasingVault{maxLogins: 1, fail: failBetween(403, "/renew-self", 0, 600)}, 1, 80*time.Second, false)
}
