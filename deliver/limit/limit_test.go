package limit

import "testing"

func TestFindScope(t *testing.T) {
	f := func(text string, want Scope) {
		t.Helper()
		if got := FindScope(text); got != want {
			t.Errorf("%q has the scope %d; want %d", text, got, want)
		}
	}

	f(`maximum active stream limit exceeded when trying to create stream {app="a"}`, Series)
	f(`{"code":"resource_exhausted","message":"Maximum active series limit exceeded (5000/5000)"}`, Series)
	f(`limit of 1 GiB/hour reached for usage group shop`, Series)
	f(`Per stream rate limit exceeded (limit: 3MB/sec) for stream '{app="series limit"}'`, StreamRate)
	f(`tenant is above active series limit`, Tenant)
	f(`requestURI: /write?extra_label=job=max-series; too many concurrent requests`, Tenant)
	f(`too many requests for {app="active series"}`, Tenant)
}
