package store

import (
	"slices"
	"testing"

	"go.opentelemetry.io/collector/client"
)

func TestOriginKeepsOnlyNamedHeaders(t *testing.T) {
	ctx := client.NewContext(t.Context(), client.Info{Metadata: client.NewMetadata(map[string][]string{"Tenant": {"a"}, "Cookie": {"secret"}})})
	o := extractOrigin(ctx, []string{"tenant"}, nil)
	if want := origin(`{"headers":{"tenant":["a"]}}`); o != want {
		t.Errorf("got %s; want %s", o, want)
	}
	if got := client.FromContext(o.restoreContext(t.Context(), nil)).Metadata.Get("tenant"); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the restored tenant is %q", got)
	}
}

func TestUnauthenticatedOriginHasNoAttributes(t *testing.T) {
	o := extractOrigin(t.Context(), nil, []string{"username"})

	auth := client.FromContext(o.restoreContext(t.Context(), nil)).Auth
	if auth == nil || auth.GetAttribute("username") != nil {
		t.Errorf("the authentication data is %v; want it to be empty", auth)
	}
}
