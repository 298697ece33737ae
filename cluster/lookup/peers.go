package lookup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// A Resolver queries the DNS. *net.Resolver implements it.
type Resolver interface {
	// LookupNetIP returns the addresses of host; network is "ip".
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)

	// LookupSRV returns the SRV records of name; service and proto are empty.
	LookupSRV(ctx context.Context, service, proto, name string) (string, []*net.SRV, error)
}

// Config configures peer discovery. The zero value finds no peers. It is safe for concurrent use.
type Config struct {
	Join     []string // addresses; see the package comment for their form
	Provider string   // "provider=name key=value …"; if set, it is used instead of Join
	Port     uint16   // the default port of peers

	Providers map[string]Provider // in addition to the built-in providers

	// Endpoints returns the IP addresses of the pods of a Service. It is nil outside a pod. It is
	// called if the DNS answer for a Service in Join lacks Own, the address of this node.
	Endpoints func(ctx context.Context, service EndpointsKey) ([]string, error)
	Own       netip.Addr

	Resolver Resolver     // nil: net.DefaultResolver
	Log      *slog.Logger // for addresses that fail while others resolve; may be nil
}

// timeout bounds one lookup.
const timeout = 10 * time.Second

// Validate returns all errors in c that can be found without a lookup.
func (c *Config) Validate() error {
	var errs []error
	for _, text := range c.Join {
		_, err := parseAddress(text)
		errs = append(errs, err)
	}

	if c.Provider != "" {
		_, _, err := c.selectProvider()
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Peers returns the distinct host:port addresses of the current peers, in the order of Join.
// Without Join and Provider there are none. It fails if no join address resolves or the provider
// fails, and times out after 10 seconds, or 13 with Endpoints.
func (c *Config) Peers(ctx context.Context) ([]string, error) {
	switch {
	case c.Provider != "":
		return c.queryProvider(ctx)
	case len(c.Join) > 0:
		return c.resolveAll(ctx)
	}
	return nil, nil
}

// resolveAll resolves the addresses of Join concurrently.
func (c *Config) resolveAll(ctx context.Context) ([]string, error) {
	found := make([][]string, len(c.Join))
	errs := make([]error, len(c.Join))
	var wg sync.WaitGroup
	for i, text := range c.Join {
		wg.Go(func() { found[i], errs[i] = c.resolveCurrent(ctx, text) })
	}
	wg.Wait()

	peers := removeDuplicates(slices.Concat(found...))
	failures := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(peers) == 0 {
		return nil, fmt.Errorf("static peer discovery: failed to find any valid join addresses: %w", joinErrors(failures))
	}
	if len(failures) > 0 && c.Log != nil {
		c.Log.Warn("cannot resolve some join addresses; using the others", "err", joinErrors(failures))
	}
	return peers, nil
}

// removeDuplicates returns the distinct elements of list, in order.
func removeDuplicates(list []string) []string {
	var out []string
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// joinErrors joins errors in one line.
func joinErrors(errs []error) error {
	text := make([]string, len(errs))
	for i, err := range errs {
		text[i] = err.Error()
	}
	return errors.New(strings.Join(text, "; "))
}
