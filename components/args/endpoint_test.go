package args

import (
	"slices"
	"testing"
)

func TestTenantsBehindOneURLGetDistinctNames(t *testing.T) {
	a, b := Endpoint{URL: "http://x/", More: "a"}, Endpoint{URL: "http://x/", More: "b"}
	got := Names([]Endpoint{a, b, {URL: "http://y/"}, {Name: "n", URL: "http://x/"}})
	if got[0] == "" || got[0] == got[1] || got[2] != "" || got[3] != "n" {
		t.Errorf("names %q", got)
	}
	if swapped := Names([]Endpoint{b, a}); !slices.Equal(swapped, []string{got[1], got[0]}) {
		t.Errorf("in another order the names are %q; want those of %q", swapped, got)
	}
	if alone := Names([]Endpoint{a}); alone[0] != "" {
		t.Errorf("alone the name is %q", alone[0])
	}
	if same := Names([]Endpoint{a, a}); same[0] != "" || same[1] != "" {
		t.Errorf("identical endpoints have the names %q", same)
	}
}
