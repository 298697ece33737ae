package httpauth

import (
	"testing"

	"github.com/prometheus/common/config"
)

// Connections belong to a *tls.Config, so an equal pointer keeps them.
func TestNewTokenKeepsTheTLSConfiguration(t *testing.T) {
	f := func(serverName string, wantSame bool) {
		t.Helper()
		earlier := New(config.HTTPClientConfig{BearerToken: "old", TLSConfig: config.TLSConfig{ServerName: "a"}})
		before, err := earlier.Load()
		if err != nil {
			t.Fatal(err)
		}
		later := New(config.HTTPClientConfig{BearerToken: "new", TLSConfig: config.TLSConfig{ServerName: serverName}})
		later.InheritTLS(earlier)
		after, err := later.Load()
		if err != nil {
			t.Fatal(err)
		}
		if isSame := after.TLS == before.TLS; isSame != wantSame || after.TLS.ServerName != serverName || after.Authorization != "Authorization: Bearer new\r\n" {
			t.Errorf("%s: the same TLS configuration: %t, for %s, with %q", serverName, isSame, after.TLS.ServerName, after.Authorization)
		}
	}
	f("a", true)
	f("b", false)
}
