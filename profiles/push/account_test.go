package push

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/deliver/account"
)

func TestAccountHasTheHeaders(t *testing.T) {
	offer := func(tenant string) *account.Offer {
		e := Endpoint{URL: "http://r", Headers: map[string]string{"X-Dataset": tenant}}
		return buildSettings(e).Account.BuildOffer(tenant, "salt")
	}

	const want = "the header X-Dataset"
	if got := strings.Join(offer("shop").ListConflicts(offer("bank")), ", "); got != want {
		t.Errorf("got the conflicts %q; want %q", got, want)
	}
}
