package remotewrite

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/common/config"
)

func TestTheTenantReplacesThatOfHTTPHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].HTTP.HTTPHeaders = &config.Headers{Headers: map[string]config.Header{
				"x-scope-orgid": {Secrets: []config.Secret{"static"}},
				"X-Key":         {Values: []string{"key"}},
			}}
		})
		store := newTenantStore(g.rcv)
		store.setFault(everyTenant, func(_ http.ResponseWriter, r request) bool {
			if r.header.Get("X-Key") != "key" {
				t.Errorf("the header is %v", r.header)
			}
			return false
		})

		g.appendRound(0, 1, "a", "")
		g.close()

		if len(store.list("a")) != 1 || len(store.list("static")) != 1 {
			t.Errorf("the requests by tenant are %v", store.requests)
		}
	})
}

func TestTenantHeaderIsConfigurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].TenantHeader = "THANOS-TENANT"
			c.Endpoints[0].Headers = map[string]string{"THANOS-TENANT": "default"}
		})
		defer g.close()

		g.appendRound(0, 1, "", "shop")
		advance(6 * time.Second)

		var got []string
		for _, r := range g.rcv.listRequests() {
			got = slices.Concat(got, r.header.Values("THANOS-TENANT"), r.header.Values("X-Scope-OrgID"))
		}
		if want := []string{"default", "shop"}; !slices.Equal(got, want) {
			t.Errorf("the tenants are %q, want %q", got, want)
		}
	})
}
