package providers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/divvy-collector/divvy/cluster/lookup"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// providerRoutes has a valid response for each request of a provider. A new one belongs at the
// end, because fuzz inputs select them by index.
var providerRoutes = []struct{ provider, pattern, body string }{
	{"gce", "/zones/z/instances", `{"items":[{"networkInterfaces":[{"networkIP":"10.0.0.1"}],"tags":{"items":["divvy"]}}]}`},
	{"gce", "/zones", `{"items":[{"name":"z"}]}`},
	{"gce", "/token", `{"access_token":"t","expires_in":3600,"token_type":"Bearer"}`},
	{"linode", "/ips", `{"ipv4":{"private":[{"address":"10.0.0.1"}]},"ipv6":{"slaac":{"address":"::1"}}}`},
	{"linode", "/linode/instances", `{"page":1,"pages":1,"results":1,"data":[{"id":1,"ipv4":["10.0.0.1"],"created":"2020-01-01T00:00:00"}]}`},
	{"tencentcloud", "instance-state", `{"Response":{"TotalCount":1,"InstanceSet":[{"InstanceId":"i","PrivateIpAddresses":["10.0.0.1"]}],"RequestId":"r"}}`},
	{"k8s", "/pods", `{"kind":"PodList","apiVersion":"v1","items":[{"metadata":{"annotations":{"consul.hashicorp.com/auto-join-port":"gossip"}},
"spec":{"containers":[{"ports":[{"name":"gossip","containerPort":1}]}]},"status":{"phase":"Running","podIP":"10.0.0.1","conditions":[{"type":"Ready","status":"True"}]}}]}`},
}

// startProviderServer returns a server that receives the requests of the providers for every host,
// and the arguments of each provider.
func startProviderServer(t testing.TB) (*fuzztest.Server, map[string]string) {
	var routes []fuzztest.Route
	for _, r := range providerRoutes {
		routes = append(routes, fuzztest.Route{Pattern: r.pattern, Body: r.body})
	}
	server := fuzztest.StartServer(t, routes...)
	server.DisableKeepAlives = true // tencentcloud clones the transport for each lookup
	proxy, _ := fuzztest.StartProxy(t, server)
	address, _ := url.Parse(proxy)
	original := http.DefaultTransport
	http.DefaultTransport = &http.Transport{Proxy: http.ProxyURL(address), TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(func() { http.DefaultTransport = original })

	writeFile := func(format string) string {
		name := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(name, fmt.Appendf(nil, format, server.URL), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	// The files have a project and a server, so that no client looks for a metadata service or a cluster.
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", writeFile(`{"type":"authorized_user","project_id":"p","refresh_token":"r","token_uri":"%s/token"}`))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	kubeconfig := writeFile(`{"current-context":"c","contexts":[{"name":"c","context":{"cluster":"c"}}],"clusters":[{"name":"c","cluster":{"server":%q}}]}`)
	return server, map[string]string{
		"gce": "project_name=p tag_value=divvy", "linode": "api_token=t", "k8s": fmt.Sprintf("kubeconfig=%q", kubeconfig),
		"tencentcloud": "region=r tag_key=k tag_value=v access_key_id=i access_key_secret=s",
	}
}

func FuzzProviderResponse(f *testing.F) {
	server, arguments := startProviderServer(f)
	lookUp := func(t testing.TB, route uint8) ([]string, error) {
		name := fuzztest.Pick(providerRoutes, route).provider
		c := lookup.Config{Provider: "provider=" + name + " " + arguments[name], Port: 1, Providers: Clouds()}
		c.Providers[KubernetesName] = Kubernetes()
		return c.Peers(t.Context())
	}
	for i, r := range providerRoutes {
		if peers, err := lookUp(f, uint8(i)); !slices.Equal(peers, []string{"10.0.0.1:1"}) {
			f.Fatalf("%s finds %v in the valid responses: %v", r.provider, peers, err)
		}
		f.Add(uint8(i), []byte(r.body))
	}
	f.Fuzz(func(t *testing.T, route uint8, body []byte) {
		defer server.Replace(route, body)()
		fuzztest.CheckAllocation(t, len(body), func() {
			if _, err := lookUp(t, route); errors.Is(err, context.DeadlineExceeded) {
				t.Error(err)
			}
		})
	})
}
