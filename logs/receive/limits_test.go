package receive

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func TestRequestsBeyondALimitAreRejected(t *testing.T) {
	account, heap := memorytest.NewAccount(40 << 20)
	r := New(Config{Next: &recorder{}, MaxBytes: 100 << 20, Memory: account})
	f := func(h http.Header, body string, wantCode int, wantText string) {
		t.Helper()
		if code, text := post(t, r, PathPush, h, []byte(body)); code != wantCode || !strings.Contains(text, wantText) {
			t.Errorf("got %d %.300q; want %d %q", code, text, wantCode, wantText)
		}
	}
	stream := func(labels int, value, line string) string {
		pairs := make([]string, labels)
		for i := range pairs {
			pairs[i] = fmt.Sprintf(`"l%d":%q`, i, value)
		}
		return `{"streams":[{"stream":{` + strings.Join(pairs, ",") + `},"values":[["1","` + line + `"]]}]}`
	}
	f(header(), stream(maxLabels, "v", "x"), http.StatusNoContent, "")
	f(header(), stream(maxLabels+1, "v", "x"), http.StatusBadRequest, "more than 500 labels")
	f(header(), stream(1, strings.Repeat("v", maxLabelsBytes), "x"), http.StatusBadRequest, "more than 1048576 bytes")
	f(header("X-Scope-OrgID", strings.Repeat("t", maxTenantBytes+1)), stream(1, "v", "x"), http.StatusBadRequest, "the limit is 512")
	f(header(), stream(1, "v", strings.Repeat("x", 21<<20)), http.StatusRequestEntityTooLarge, "send smaller requests")
	withPairs := func(n int) string { return `["1","x",{` + strings.Repeat(`"a":"b",`, n-1) + `"c":"d"}]` }
	lines := withPairs(maxMetaPairs) + "," + withPairs(maxMetaPairs+1) + "," + withPairs(1)
	f(header(), `{"streams":[{"stream":{"a":"b"},"values":[`+lines+`]}]}`, http.StatusBadRequest, "rejected 1 lines, accepted 2: a line has more than 1000 pairs")
	heap.SetLive(40 << 20)
	f(header(), stream(1, "v", strings.Repeat("x", maxReusedBytes)), http.StatusServiceUnavailable, "not enough memory")
	heap.SetLive(0)
	if account.Check(26<<20-100) != nil {
		t.Error("the requests have left a reservation")
	}
	if _, err := parseLabels([]byte("{" + strings.Repeat(`a="b",`, maxLabels+1) + "}")); err != errManyLabels {
		t.Errorf("labels as text: %v", err)
	}
}
