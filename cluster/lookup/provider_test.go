package lookup

import (
	"context"
	"errors"
	"log"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
)

// A providerFunc adapts a function to Provider.
type providerFunc func(args map[string]string) ([]string, error)

func (f providerFunc) Addrs(args map[string]string, _ *log.Logger) ([]string, error) { return f(args) }

// The syntax is that of go-discover.
func TestParseProviderArgs(t *testing.T) {
	f := func(text string, pairs ...string) {
		t.Helper()
		want := map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			want[pairs[i]] = pairs[i+1]
		}
		got, err := parseProviderArgs(text)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", text, err, diff)
		}
	}
	f("provider=gce", "provider", "gce")
	f("  provider=gce\ttag_value=divvy  ", "provider", "gce", "tag_value", "divvy")
	f(`provider=k8s label_selector="app=divvy, tier=\"x\\y\""`, "provider", "k8s", "label_selector", `app=divvy, tier="x\y"`)
	f(`"provider"="gce" "some key"="a b"`, "provider", "gce", "some key", "a b")

	expectError := func(text, want string) {
		t.Helper()
		if got, err := parseProviderArgs(text); err == nil || err.Error() != want {
			t.Errorf("%s gives %v and %v, want %s", text, got, err, want)
		}
	}
	expectError("region=x", "no provider")
	expectError("provider", "argument 1: missing '='")
	expectError("provider=", "provider: missing value")
	expectError("provider= x=y", "provider: missing value")
	expectError("provider=a provider=b", "provider: duplicate key")
	expectError("provider=a selector=app=divvy", `selector: text with = or " needs double quotes around it`)
	expectError(`provider="a`, `provider: unbalanced quotes`)
	expectError("provider=a password=two words", "argument 3: missing '='")
	expectError("=a", "missing value")
}

// A provider's addresses get the default port and are deduplicated.
func TestPeersQueriesProvider(t *testing.T) {
	known := map[string]Provider{
		"sky":  providerFunc(func(q map[string]string) ([]string, error) { return strings.Split(q["list"], ","), nil }),
		"rain": providerFunc(func(map[string]string) ([]string, error) { return nil, errors.New("no umbrella") }),
	}
	f := func(args string, want ...string) {
		t.Helper()
		c := Config{Provider: args, Port: 12345, Providers: known}
		got, err := c.Peers(t.Context())
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", args, err, diff)
		}
	}
	f("provider=sky list=10.0.0.1,10.0.0.2:80,10.0.0.1", "10.0.0.1:12345", "10.0.0.2:80")
	f("provider=sky list=fd00::1,[fd00::2],[fd00::3]:80", "[fd00::1]:12345", "[fd00::2]:12345", "[fd00::3]:80")

	expectError := func(args, want string) {
		t.Helper()
		c := Config{Provider: args, Providers: known}
		if got, err := c.Peers(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s gives %v and %v, want %s", args, got, err, want)
		}
	}
	expectError("provider=rain", "query provider rain for peers: no umbrella")
	expectError("provider", "parse provider arguments: argument 1: missing '='")
	expectError(`provider=sky region="a token=hunter2`, "parse provider arguments: region: unbalanced quotes")
	expectError("provider=sun", `provider "sun" is unknown; there are mdns, rain, sky. DNS names can be joined without a provider`)
	expectError("provider=aws", `provider "aws" is not part of this build; there are mdns, rain, sky. DNS names can be joined without a provider`)
}

func TestUnresponsiveProviderTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		c := Config{Provider: "provider=sky", Providers: map[string]Provider{
			"sky": providerFunc(func(map[string]string) ([]string, error) { <-release; return nil, nil }),
		}}
		_, err := c.Peers(t.Context())
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		close(release)
	})
}
