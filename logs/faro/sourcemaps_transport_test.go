package faro

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

func TestOnlyPublicAddressesNeedNoName(t *testing.T) {
	f := func(addresses string, wantUnnamed, wantNamed bool) {
		t.Helper()
		for address := range strings.FieldsSeq(addresses) {
			ip := netip.MustParseAddr(address)
			unnamed, named := checkAddress(ip, false), checkAddress(ip, true)
			if (unnamed == nil) != wantUnnamed || (named == nil) != wantNamed {
				t.Errorf("%s: %v; with a name: %v", ip, unnamed, named)
			}
		}
	}
	f("11.0.0.1 172.32.0.1 100.128.0.1 2600::1 ::ffff:11.0.0.1 64:ff9b::11.0.0.1", true, true)
	f("0.0.0.0 0.1.2.3 127.0.0.2 10.0.0.1 172.16.0.1 192.168.0.1 100.64.0.1 192.0.0.1 198.18.0.1", false, true)
	f("224.0.0.1 240.0.0.1 255.255.255.255 :: ::1 ::1%lo fd00::1 fec0::1 ff0e::1", false, true)
	f("::ffff:10.0.0.1 ::10.0.0.1 64:ff9b::10.0.0.1 64:ff9b:1::1 2002:a00:1:: 2001::1 2001:db8::1%a", false, true)
	f("169.254.169.254 ::ffff:169.254.169.254 64:ff9b::169.254.169.254 168.63.129.16 fd00:ec2::254 fe80::1%a", false, false)
}

func TestWildcardsNameOnlyTheHostsOfADomain(t *testing.T) {
	f := func(pattern, address string, want bool) {
		t.Helper()
		u, err := url.Parse(address)
		if err != nil || namesHost(pattern, u) != want {
			t.Errorf("%s for %s: want %v; %v", pattern, address, want, err)
		}
	}
	f("http://shop", "http://shop/a.js", true)
	f("http://localhost:*", "http://localhost:3000/a.js", true)
	f("*://[::1]:*/js/*", "http://[::1]:3000/js/a.js", true)
	f("https://*.corp.test", "https://a.corp.test/a.js", true)
	f("http://shop", "http://other/a.js", false)
	f("*", "http://shop/a.js", false)
	f("https://*/js", "https://shop/js/a.js", false)
	f("http://*:3000", "http://shop:3000/a.js", false)
	f("http://*.*", "http://a.test/a.js", false)
	f("http://10.*", "http://10.sender.test/a.js", false)
	f("http://*.corp.test:*", "http://[::1%25a.corp.test:a]/a.js", false)

	location := func(path string) string { return SourceMapLocation{Path: path}.getOrigin() }
	f(location("http://a:hush@maps:81/{{ .Release }}"), "http://a:hush@maps:81/v1/a.map", true)
	f(location("http://{{ .Release }}/maps"), "http://shop/maps/a.map", false)
	f(location("http://maps:81{{ .Release }}"), "http://maps:81@shop/a.map", false)
}

func TestDialerRejectsPrivateAddressOfUnnamedHost(t *testing.T) {
	inlineMap := "a()\n//# sourceMappingURL=data:," + url.PathEscape(exampleMap)
	private := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, inlineMap) }))
	defer private.Close()
	site := httptest.NewServer(http.RedirectHandler(private.URL, http.StatusFound))
	defer site.Close()

	f := func(script string, isResolved bool, origins ...string) {
		t.Helper()
		newChecker(t, newTestStore(SourceMapConfig{Origins: origins}))(script+"/a.js", "", isResolved)
	}
	f(private.URL, false, "*")
	f(strings.Replace(private.URL, "127.0.0.1", "localhost", 1), false, "*")
	f(private.URL, true, "*", private.URL)
	f(site.URL, false, "*", site.URL)
	f(site.URL, true, site.URL, private.URL)
}

func TestProxyGetsOnlyPublicOrNamedHosts(t *testing.T) {
	proxy := httptest.NewServer(http.NotFoundHandler()) // forwards nothing
	defer proxy.Close()

	public, private := netip.MustParseAddr("11.0.0.1"), netip.MustParseAddr("10.0.0.1")
	names := map[string][]netip.Addr{"public.test": {public}, "mixed.test": {public, private}}
	transport := downloadTransport{
		origins:   []string{"*", "named.test"},
		findProxy: func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) },
		lookUp: func(_ context.Context, _, host string) ([]netip.Addr, error) {
			if names[host] == nil {
				return nil, errors.New("no such host")
			}
			return names[host], nil
		},
	}

	f := func(host string, want bool) {
		t.Helper()
		resp, err := (&http.Client{Transport: transport}).Get("http://" + host)
		if err == nil {
			resp.Body.Close()
		}
		if (err == nil) != want {
			t.Errorf("%s: %v", host, err)
		}
	}
	f("public.test", true)
	f("named.test", true)
	f("mixed.test", false)
	f("unknown.test", false)
	f("10.0.0.1", false)
}
