package receive

import (
	"net/http"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/prompb"
)

func TestOnlyKeepTenantLetsASenderChooseItsTenant(t *testing.T) {
	f := func(keep bool, label string, headers []string, want ...string) {
		t.Helper()
		sink := newRecordingSink(t)
		r := newReceiver(t, Config{KeepTenant: keep}, sink)

		for i, header := range headers {
			one := seriesV1([]string{"__name__", "m", "__tenant_id__", label}, prompb.Sample{Timestamp: int64(i)})
			body := encodeV1(prompb.WriteRequest{Timeseries: []prompb.TimeSeries{one}})
			if w := post(r, body, "X-Scope-OrgID", header); w.Code != http.StatusNoContent {
				t.Fatalf("status %d: %s", w.Code, w.Body)
			}
		}

		got := make([]string, len(headers))
		for _, s := range sink.samples() {
			_, tenant, _ := strings.Cut(s.Labels, "__tenant_id__=")
			got[s.T] = strings.Trim(tenant, `"}`)
		}
		if strings.Join(got, ",") != strings.Join(want, ",") || len(sink.samples()) != len(want) {
			t.Errorf("got the tenants %q; want %q", got, want)
		}
	}
	f(true, "", []string{"a", "b", "", "a"}, "a", "b", "", "a")
	f(true, "own", []string{"a", ""}, "a", "own")
	f(false, "own", []string{"a", ""}, "", "")
}

func TestAnInvalidTenantIsRejected(t *testing.T) {
	r := newReceiver(t, Config{KeepTenant: true}, newRecordingSink(t))
	w := post(r, encodeV1(prompb.WriteRequest{}), "X-Scope-OrgID", strings.Repeat("x", 151))
	if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "use 1 to 150") {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}

func TestTenantsHaveMetadataOfTheirOwn(t *testing.T) {
	r := newReceiver(t, Config{KeepTenant: true, Metadata: true}, newRecordingSink(t))
	for _, tenant := range []string{"a", "b"} {
		md := prompb.MetricMetadata{MetricFamilyName: "m", Help: "of " + tenant}
		post(r, encodeV1(prompb.WriteRequest{Metadata: []prompb.MetricMetadata{md}}), "X-Scope-OrgID", tenant)
	}

	if md := r.families.lookup("a", "m"); md == nil || md.Help != "of a" {
		t.Errorf("a has %+v", md)
	}
	if md := r.families.lookup("c", "m"); md != nil {
		t.Errorf("c has %+v", md)
	}
}
