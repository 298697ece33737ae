package lookup

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
)

func TestServiceIsParsedFromItsName(t *testing.T) {
	f := func(text string, want EndpointsKey) {
		t.Helper()
		a, err := parseAddress(text)
		if got, _ := parseService(a); got != want || err != nil {
			t.Errorf("%s: got %v, %v; want %v", text, got, err, want)
		}
	}

	f("divvy:80", EndpointsKey{Name: "divvy"})
	f("divvy.ops", EndpointsKey{"divvy", "ops"})
	f("dns+divvy.ops.svc.cluster.local.", EndpointsKey{"divvy", "ops"})
	f("dnssrv+_http._tcp.divvy.ops.svc", EndpointsKey{"divvy", "ops"})
	f("divvy-0.divvy.ops.svc", EndpointsKey{})
	f("divvy.example.org", EndpointsKey{})
	f("localhost", EndpointsKey{})
	f("fd00::1", EndpointsKey{})
}

// A cachedAnswer is a Resolver with the same addresses for every name.
type cachedAnswer []netip.Addr

func (a cachedAnswer) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return a, nil
}

func (cachedAnswer) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	return "", nil, errors.New("no such host")
}

func TestEndpointsReplaceAnAnswerWithoutThisPod(t *testing.T) {
	own, dead := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.9")
	f := func(answer cachedAnswer, apiErr error, want ...string) {
		t.Helper()
		c := Config{Join: []string{"divvy"}, Port: 80, Own: own, Resolver: answer}
		c.Endpoints = func(context.Context, EndpointsKey) ([]string, error) {
			if apiErr != nil {
				return nil, apiErr
			}
			return []string{"10.0.0.1", "10.0.0.2"}, nil
		}

		got, err := c.Peers(t.Context())
		if !slices.Equal(got, want) || (err != nil) != (len(want) == 0) {
			t.Errorf("DNS %v, API error %v: got %v, %v; want %v", answer, apiErr, got, err, want)
		}
	}

	f(nil, nil, "10.0.0.1:80", "10.0.0.2:80")
	f(cachedAnswer{dead}, nil, "10.0.0.1:80", "10.0.0.2:80")
	f(cachedAnswer{own}, nil, "10.0.0.1:80")
	f(cachedAnswer{dead}, errors.New("forbidden"), "10.0.0.9:80")
	f(nil, errors.New("forbidden"))
}
