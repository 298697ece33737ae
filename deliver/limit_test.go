package deliver

import "testing"

func TestFindScope(t *testing.T) {
	f := func(text string, want LimitScope) {
		t.Helper()
		if got := FindLimitScope(text); got != want {
			t.Errorf("%q has the scope %d; want %d", text, got, want)
		}
	}

	f(`maximum active stream limit exceeded when trying to create stream {app="a"}`, SeriesLimit)
	f(`{"code":"resource_exhausted","message":"Maximum active series limit exceeded (5000/5000)"}`, SeriesLimit)
	f(`limit of 1 GiB/hour reached for usage group shop`, SeriesLimit)
	f(`Per stream rate limit exceeded (limit: 3MB/sec) for stream '{app="series limit"}'`, StreamRateLimit)
	f(`tenant is above active series limit`, TenantLimit)
	f(`requestURI: /write?extra_label=job=max-series; too many concurrent requests`, TenantLimit)
	f(`too many requests for {app="active series"}`, TenantLimit)
}
