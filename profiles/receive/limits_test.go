package receive

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func TestRequestsBeyondALimitAreRejected(t *testing.T) {
	account, heap := memorytest.NewAccount(20 << 20)
	r := New(Config{Next: &recorder{}, Memory: account})
	f := func(path, contentType string, body []byte, wantCode int, wantText string) {
		t.Helper()
		req, w := httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body)), httptest.NewRecorder()
		req.Header.Set("Content-Type", contentType)
		r.ServeHTTP(w, req)
		if w.Code != wantCode || !strings.Contains(w.Body.String(), wantText) {
			t.Errorf("%s: got %d %.300q; want %d %q", path, w.Code, w.Body, wantCode, wantText)
		}
	}
	const proto, ingest = "application/proto", PathIngest + "?name=a"
	manyLabels := protowire.AppendBytes([]byte{0x0a}, bytes.Repeat([]byte{0x0a, 0}, maxLabels+1))
	f(PathPush, proto, manyLabels, http.StatusBadRequest, "501 labels")
	f(PathPush, proto, bytes.Repeat([]byte{0x0a, 0}, 100_000), http.StatusTooManyRequests, "send smaller requests")
	f(PathPush, "application/json", []byte(`{"series":[`+strings.Repeat("{},", 100_000)), http.StatusTooManyRequests, "send smaller requests")
	longLabels := `{"series":[{"labels":[{"name":"a","value":"` + strings.Repeat("x", 100_000) + `"}],"samples":[`
	withProfiles := func(n int) []byte {
		return []byte(longLabels + strings.Repeat(`{"rawProfile":"eA=="},`, n-1) + `{"rawProfile":"eA=="}]}]}`)
	}
	f(PathPush, "application/json", withProfiles(10), http.StatusOK, "")
	f(PathPush, "application/json", withProfiles(1000), http.StatusTooManyRequests, "send smaller requests")
	f(ingest, "text/plain", make([]byte, 11<<20), http.StatusRequestEntityTooLarge, "send smaller requests")
	heap.SetLive(20 << 20)
	f(PathPush, proto, make([]byte, 1<<20), http.StatusServiceUnavailable, "not enough memory")
	f(ingest, "text/plain", make([]byte, 1<<20), http.StatusServiceUnavailable, "not enough memory")
	heap.SetLive(0)
	f(ingest, "text/plain", make([]byte, 1<<20), http.StatusOK, "")
}
