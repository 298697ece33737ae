package listener

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
)

func TestOnlyTheSenderSeesTheContentOfARejectedRequest(t *testing.T) {
	decode := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if _, err := new(ptrace.JSONUnmarshaler).UnmarshalTraces(body); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	f := func(body string) {
		t.Helper()
		ledger := accounting.NewLedger()
		response := httptest.NewRecorder()
		countRequests(ledger, decode).ServeHTTP(response, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)))

		if !strings.Contains(response.Body.String(), "private") {
			t.Errorf("the response is %q", response.Body)
		}
		if found := ledger.Diagnose("a", time.Now()); len(found) != 1 || strings.Contains(found[0].Reason, "private") {
			t.Errorf("the findings are %v", found)
		}
	}

	f(`{"resourceSpans": private}`)
	f(`{"resourceSpans": [{"scopeSpans": [{"spans": [{"startTimeUnixNano": "private"}]}]}]}`)
}
