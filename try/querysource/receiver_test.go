package querysource

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// postQuery returns the requests of one query to a server that responds with these statuses first.
func postQuery(t *testing.T, options, writerURL string, statuses ...int) (requests []string) {
	handler := func(w http.ResponseWriter, r *http.Request) {
		h := r.Header
		requests = append(requests, h.Get("Authorization")+"|"+h.Get("Key")+"|"+h.Get(TenantHeader)+"|"+r.FormValue("query"))
		if len(requests) <= len(statuses) {
			w.Header().Set("Location", "http://127.0.0.1:2")
			w.WriteHeader(statuses[len(requests)-1])
			_ = h.Write(w)
		}
	}

	synctest.Test(t, func(t *testing.T) {
		inMemory := httptest.NewTestServer(t, http.HandlerFunc(handler)).Client().Transport.(*http.Transport)

		cfg := Config{
			Getenv:        func(string) string { return "own" },
			Progress:      func(string) {},
			clientOptions: []config.HTTPClientOption{config.WithDialContextFunc(inMemory.DialContext)},
		}
		receiver, _ := ParseReceiver("http://127.0.0.1:1" + options)
		u, _ := url.Parse(writerURL)
		login := Login{URL: *u, HTTP: config.HTTPClientConfig{BearerToken: "writer"}, Header: http.Header{"Key": {"key"}}}
		client, err := cfg.OpenClient(receiver, login, "a")
		if err != nil {
			t.Fatal(err)
		}
		defer client.CloseIdleConnections()

		resp, err := client.PostForm(receiver.URL.String(), url.Values{"query": {"up"}})
		if errors.Is(err, httpauth.ErrOtherOrigin) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()

		if body, _ := io.ReadAll(resp.Body); strings.Contains(string(body), "writer") {
			t.Errorf("the token is in %q", body)
		}
	})
	return requests
}

func TestLoginOfWriterStaysOnItsHost(t *testing.T) {
	f := func(options, writerURL, want string, statuses ...int) {
		t.Helper()
		if got := postQuery(t, options, writerURL, statuses...); !slices.Equal(got, []string{want}) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("", "http://127.0.0.1:1/push", "Bearer writer|key|a|up")
	f("", "http://127.0.0.1:1/push", "Bearer writer|key|a|up", http.StatusTemporaryRedirect)
	f("", "http://127.0.0.1:1/push", "Bearer writer|key|a|up", http.StatusForbidden)
	f("", "http://127.0.0.1:2/push", "||a|up")
	f("", "https://127.0.0.1:1/push", "||a|up")
	f(",token-env=X,tenant=b", "http://127.0.0.1:1/push", "Bearer own|key|b|up")
}

func TestQueriesAreRetriedWithTheirBody(t *testing.T) {
	got := postQuery(t, "", "", http.StatusBadGateway, http.StatusTooManyRequests)
	if !slices.Equal(got, slices.Repeat([]string{"||a|up"}, 3)) {
		t.Errorf("got %q", got)
	}
}
