package remotewrite

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/storage/remote/azuread"
	"github.com/prometheus/sigv4"

	"github.com/divvy-collector/divvy/deliver/account"
)

func TestAccountHasTheTenantHeaderAndTheCloudLogin(t *testing.T) {
	f := func(endpointOf func(name string) Endpoint, want string) {
		t.Helper()
		offer := func(name string) *account.Offer {
			return buildSettings(endpointOf(name).withDefaults()).Account.BuildOffer(name, "salt")
		}
		if got := strings.Join(offer("shop").ListConflicts(offer("bank")), ", "); got != want {
			t.Errorf("got the conflicts %q; want %q", got, want)
		}
	}

	f(func(s string) Endpoint { return Endpoint{Headers: map[string]string{"x-customer": s}} }, "")
	f(func(s string) Endpoint {
		return Endpoint{TenantHeader: "X-Customer", Headers: map[string]string{"x-customer": s}}
	}, "the header x-customer")
	f(func(s string) Endpoint { return Endpoint{TenantHeader: s} }, "tenant_header")
	f(func(s string) Endpoint { return Endpoint{SigV4: &sigv4.SigV4Config{RoleARN: s}} }, "sigv4 > role_arn")
	f(func(s string) Endpoint {
		return Endpoint{AzureAD: &azuread.AzureADConfig{OAuth: &azuread.OAuthConfig{ClientID: s}}}
	}, "client_id of azuread")
}
