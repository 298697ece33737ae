package exporter

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestExportersSendNoCredentialsToAnotherOrigin(t *testing.T) {
	t.Setenv("CONSUL_HTTP_TOKEN", "hush")

	f := func(kind component.Kind, arguments string, isFollowed bool) {
		t.Helper()
		var redirected, arrived atomic.Bool
		other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived.Store(true) }))
		defer other.Close()
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			redirected.Store(true)
			http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
		}))
		defer server.Close()

		arguments = strings.NewReplacer("$URL", server.URL, "; ", "\n").Replace(arguments)
		startExporter(t, kind, arguments).get("?module=a&target=" + url.QueryEscape(server.URL))
		if !redirected.Load() || arrived.Load() != isFollowed {
			t.Errorf("%s with %s: redirected: %v, followed: %v", kind.Name, arguments, redirected.Load(), arrived.Load())
		}
	}
	probe := func(settings string) string {
		return `config = "modules: {a: {prober: http, http: {` + settings + `}}}"; target { name = "a"; address = "$URL"; module = "a" }`
	}
	f(Apache(), `scrape_uri = "$URL/?auto"`, true)
	f(Apache(), `scrape_uri = "$URL/?auto&token=hush"`, false)
	f(Blackbox(), probe("headers: {Accept-Language: en}"), true)
	f(Blackbox(), probe("headers: {X-Key: hush}"), false)
	f(Blackbox(), probe("method: POST, body: hush"), false)
	f(Consul(), `server = "$URL"`, false)
	f(Elasticsearch(), `address = "$URL"; basic_auth { username = "a"; password = "hush" }`, false)
	f(GitHub(), `api_url = "$URL"; api_token = "hush"; repositories = ["a/b"]`, false)
}
