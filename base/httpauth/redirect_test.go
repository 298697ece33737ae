package httpauth

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/prometheus/common/config"
)

// redirectTo returns the request that follows a redirect of sent.
func redirectTo(sent *http.Request, location string) *http.Request {
	next, _ := http.NewRequest(http.MethodGet, location, nil)
	next.Response = &http.Response{Request: sent}
	return next
}

func TestCredentialsStayWithinTheirOrigin(t *testing.T) {
	f := func(from, to string, want bool) {
		t.Helper()
		sent, _ := http.NewRequest(http.MethodGet, from, nil)
		if err := CheckRedirect(redirectTo(sent, to), nil); err != nil {
			t.Errorf("%s to %s without credentials: %v", from, to, err)
		}

		sent.Header.Set("X-Key", "hush")
		if err := CheckRedirect(redirectTo(sent, to), nil); (err == nil) != want {
			t.Errorf("%s to %s: %v", from, to, err)
		}
	}
	f("http://a/x", "http://a/y", true)
	f("http://a", "http://A:80", true)
	f("https://a:443", "https://a", true)
	f("http://a", "https://a", true)
	f("http://a:8080", "https://a:8443", true)
	f("https://a", "http://a", false)
	f("https://a", "http://a:443", false)
	f("http://a", "http://a:81", false)
	f("http://a", "https://b", false)
	f("https://a", "https://sub.a", false)
	f("https://a", "https://a@b", false)
}

func TestRedirectsOfOtherOriginsDependOnTheRequest(t *testing.T) {
	f := func(query string, header http.Header, body string, want bool) {
		t.Helper()
		sent, _ := http.NewRequest(http.MethodGet, "http://a/?"+query, nil)
		sent.Header = header

		// The cookie of a later request comes from a jar, which keeps it to its host.
		between := redirectTo(sent, "http://a/moved")
		between.Header.Set("Cookie", "a=b")

		next, _ := http.NewRequest(http.MethodPost, "http://user:hush@b/path?token=hush", strings.NewReader(body))
		next.Response = &http.Response{Request: between}
		err := CheckRedirect(next, nil)
		if (err == nil) != want {
			t.Errorf("%q, %v, %q: %v", query, header, body, err)
		}
		if err != nil && !strings.Contains(err.Error(), " http://b/path,") {
			t.Errorf("%q does not name the URL without its secrets", err)
		}
	}
	f("module=a&author=b", http.Header{"Accept": {"*/*"}, "user-agent": {"a"}}, "", true)
	f("", nil, "password=hush", false)
	f("", http.Header{"Content-Type": {"application/x-protobuf"}, "X-Prometheus-Remote-Write-Version": {"0.1.0"}}, "data", true)
	f("a=b&api_key=c", nil, "", false)
	f("", http.Header{"Authorization": {"a"}}, "", false)
	f("", http.Header{"Cookie": {"a=b"}}, "", false)
	f("", http.Header{"X-Scope-Orgid": {"a"}}, "", false)
}

func TestRequestForAnAddressFollowsRedirectToItsName(t *testing.T) {
	sent, _ := http.NewRequest(http.MethodGet, "http://127.0.0.1", nil)
	sent.Host = "a"
	sent.Header.Set("X-Key", "hush")
	if err := CheckRedirect(redirectTo(sent, "https://a"), nil); err != nil {
		t.Error(err)
	}
}

// Some transports send a new request, which does not refer to the earlier ones.
func TestLoopsOfRedirectsEnd(t *testing.T) {
	sent, _ := http.NewRequest(http.MethodGet, "http://a", nil)
	if CheckRedirect(redirectTo(sent, "http://a"), make([]*http.Request, maxRedirects)) == nil {
		t.Error("the earlier requests do not count")
	}

	for range maxRedirects {
		sent = redirectTo(sent, "http://a")
	}
	if CheckRedirect(sent, nil) == nil {
		t.Error("the chain of responses does not count")
	}
}

func TestClientsOfLibrariesFollowThePolicy(t *testing.T) {
	ConfigureLibraries()
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	server := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer server.Close()

	f := func(client *http.Client, query string, want error) {
		t.Helper()
		defer client.CloseIdleConnections()
		resp, err := client.Get(server.URL + query)
		if err == nil {
			resp.Body.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("got %v; want %v", err, want)
		}
	}
	newClient := func(token config.Secret) *http.Client {
		client, err := config.NewClientFromConfig(config.HTTPClientConfig{FollowRedirects: true, BearerToken: token}, "test")
		if err != nil {
			t.Fatal(err)
		}
		return client
	}
	f(newClient(""), "", nil)
	f(newClient("hush"), "", ErrOtherOrigin)
	f(http.DefaultClient, "", nil)
	f(http.DefaultClient, "?token=hush", ErrOtherOrigin)
}

func TestNoProxyAppliesToTheNameOfAnAddress(t *testing.T) {
	proxy := &url.URL{Scheme: "http", Host: "proxy.test"}
	settings := config.ProxyConfig{ProxyURL: config.URL{URL: proxy}, NoProxy: "inside.test,10.0.0.2"}
	choose := excludeByName(settings.Proxy())

	f := func(address, name string, isDirect bool) {
		t.Helper()
		got, err := choose(&http.Request{URL: &url.URL{Scheme: "http", Host: address}, Host: name})
		if err != nil || (got == nil) != isDirect {
			t.Errorf("%s as %s: %v, %v", address, name, got, err)
		}
	}
	f("10.0.0.1:80", "inside.test:80", true)
	f("10.0.0.1", "outside.test", false)
	f("10.0.0.2", "outside.test", true)
	f("outside.test", "inside.test", false)
}
