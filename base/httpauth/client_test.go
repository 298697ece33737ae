package httpauth

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/common/config"
)

func TestUnauthorizedFetchesOneNewToken(t *testing.T) {
	var issued, valid atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.URL.Path == "/token":
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"access_token": "t%d", "token_type": "Bearer"}`, issued.Add(1))
		case r.Header.Get("Authorization") != fmt.Sprint("Bearer t", valid.Load()) || string(body) != "data":
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()

	client, err := NewClient(config.HTTPClientConfig{OAuth2: &config.OAuth2{ClientID: "id", ClientSecret: "secret", TokenURL: server.URL + "/token"}}, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdleConnections()

	f := func(token int64, wantStatus int, wantIssued int64) {
		t.Helper()
		valid.Store(token)
		resp, err := client.Post(server.URL, "text/plain", strings.NewReader("data"))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != wantStatus || issued.Load() != wantIssued {
			t.Errorf("status %d after %d tokens, want %d after %d", resp.StatusCode, issued.Load(), wantStatus, wantIssued)
		}
	}
	f(1, http.StatusOK, 1)
	f(2, http.StatusOK, 2)
	f(0, http.StatusUnauthorized, 2)
}
