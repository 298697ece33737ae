package listener

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestConnectionOutlivesItsCertificateOnlyInItsRole(t *testing.T) {
	r := httptest.NewRequestWithContext(TrackClient(t.Context(), nil), http.MethodGet, "/", nil)
	f := func(role Role, isValid, want bool) {
		t.Helper()
		w := httptest.NewRecorder()
		got := AdmitClient(w, r, role, isValid)
		if isClosed := w.Header().Get("Connection") == "close"; got != want || isClosed == isValid {
			t.Errorf("admitted: %t; closed: %t", got, isClosed)
		}
	}
	f(Peer, false, false)
	f(Peer, true, true)
	f(User, false, false)
	f(Peer, false, true)
}
