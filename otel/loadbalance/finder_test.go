package loadbalance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// readFirstResult returns the first result that a Finder publishes.
func readFirstResult(t *testing.T, f Finder) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	got := ""
	f.Run(ctx, func(list []string, err error) {
		if got == "" {
			got = fmt.Sprint(list, " ", err)
		}
		cancel()
	})
	return got
}

func TestListHasPorts(t *testing.T) {
	if got, want := readFirstResult(t, StaticFinder{"b", "a:1", "::1", "b:4317"}), "[[::1]:4317 a:1 b:4317] <nil>"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

// Members change with the addresses of a name. An empty response is an error, so the previous
// members remain.
func TestDNSPublishesChangedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := [][]net.IPAddr{{{IP: net.IPv4(10, 0, 0, 2)}, {IP: net.IPv4(10, 0, 0, 1)}}, {{IP: net.IPv4(10, 0, 0, 1)}, {IP: net.IPv4(10, 0, 0, 2)}}, nil, {{IP: net.IPv4(10, 0, 0, 3)}}}
		d := DNSFinder{Name: "x", Port: "7", Every: 5 * time.Second, Timeout: time.Second, Lookup: func(context.Context, string) ([]net.IPAddr, error) {
			next := responses[0]
			responses = responses[min(1, len(responses)-1):]
			return next, nil
		}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got []string
		d.Run(ctx, func(list []string, err error) { got = append(got, fmt.Sprint(list, " ", err)) })
		if want := []string{"[10.0.0.1:7 10.0.0.2:7] <nil>", "[] x has no addresses", "[10.0.0.3:7] <nil>"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	})
}

func TestKubernetesFindsReadyEndpoints(t *testing.T) {
	s := kubefake.Start(t)
	yes := true
	no := false
	name := "web-0"
	s.Set("endpointslices", &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: "web-1", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
		Endpoints: []discoveryv1.Endpoint{
			{Addresses: []string{"10.0.0.1"}, Hostname: &name, Conditions: discoveryv1.EndpointConditions{Ready: &yes}},
			{Addresses: []string{"10.0.0.2"}, Conditions: discoveryv1.EndpointConditions{Ready: &no}},
		},
	})
	k := KubernetesFinder{API: func() (*rest.Config, error) { return s.Config(), nil }, Service: "web", Namespace: "shop", Ports: []int{1, 2}, Log: slog.New(slog.DiscardHandler)}
	if got, want := readFirstResult(t, k), "[10.0.0.1:1 10.0.0.1:2] <nil>"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	k.Hostnames = true
	if got, want := readFirstResult(t, k), "[web-0.web.shop:1 web-0.web.shop:2] <nil>"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	k.API = func() (*rest.Config, error) { return nil, errors.New("no pod") }
	if got := readFirstResult(t, k); got != "[] no pod" {
		t.Errorf("got %s", got)
	}
}

func TestCloudMapDiscoversInstances(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "eu-north-1")
	t.Setenv("AWS_CONFIG_FILE", "/dev/null")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "/eu-north-1/servicediscovery/aws4_request") || !strings.HasSuffix(r.Header.Get("X-Amz-Target"), ".DiscoverInstances") {
			http.Error(w, "who are you?", http.StatusForbidden)
			return
		}
		fmt.Fprint(w, `{"Instances": [{"InstanceId": "i", "Attributes": {"AWS_INSTANCE_IPV4": "10.0.0.1", "AWS_INSTANCE_PORT": "9"}}, {"Attributes": {"AWS_INSTANCE_IPV4": "10.0.0.2"}}]}`)
	}))
	defer srv.Close()
	c := CloudMapFinder{Namespace: "n", Service: "s", Health: "HEALTHY", Every: time.Hour, Timeout: 10 * time.Second, Endpoint: srv.URL}
	if got, want := readFirstResult(t, c), "[10.0.0.1:9 10.0.0.2:4317] <nil>"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
	c.Port = 7
	if got, want := readFirstResult(t, c), "[10.0.0.1:7 10.0.0.2:7] <nil>"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
