package lookup

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A Provider discovers the addresses of machines that are tagged as peers.
type Provider interface {
	// Addrs returns host or host:port of each peer. args holds the pairs of Config.Provider.
	Addrs(args map[string]string, log *log.Logger) ([]string, error)
}

// omittedProviders are the providers of go-discover that this build lacks.
var omittedProviders = []string{
	"aliyun", "aws", "azure", "digitalocean", "os", "packet", "scaleway", "softlayer", "triton", "vsphere",
}

// largeProviders are the providers that only the standard build adds.
var largeProviders = []string{"gce", "k8s", "linode", "tencentcloud"}

// selectProvider returns the arguments in Config.Provider and the provider that they name.
func (c *Config) selectProvider() (map[string]string, Provider, error) {
	args, err := parseProviderArgs(c.Provider)
	if err != nil {
		return nil, nil, fmt.Errorf("parse provider arguments: %w", err)
	}

	known := map[string]Provider{"mdns": mdnsProvider{}}
	maps.Copy(known, c.Providers)
	name := args["provider"]
	if p := known[name]; p != nil {
		return args, p, nil
	}

	reason := "is unknown"
	if slices.Contains(omittedProviders, name) {
		reason = "is not part of this build"
	}
	if slices.Contains(largeProviders, name) {
		reason = "is in divvy, but not in divvy-slim"
	}
	return nil, nil, fmt.Errorf("provider %q %s; there are %s. DNS names can be joined without a provider",
		name, reason, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
}

// queryProvider returns the addresses from the provider. Providers take no context, so a
// call continues in the background when ctx is done. A panic is an error:
// providers dereference optional fields of responses without a check.
func (c *Config) queryProvider(ctx context.Context) ([]string, error) {
	args, p, err := c.selectProvider()
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	type result struct {
		addrs []string
		err   error
	}
	results := make(chan result, 1)
	go func() {
		var a result
		a.err = supervise.Catch(func() (err error) {
			a.addrs, err = p.Addrs(args, c.newProviderLogger())
			return err
		})
		results <- a
	}()

	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("query provider %s for peers: %w", args["provider"], ctx.Err())
	case a := <-results:
		if a.err != nil {
			return nil, fmt.Errorf("query provider %s for peers: %w", args["provider"], a.err)
		}
		return removeDuplicates(c.addDefaultPort(a.addrs)), nil
	}
}

// addDefaultPort adds the port to addresses that have none.
func (c *Config) addDefaultPort(addrs []string) []string {
	list := slices.Clone(addrs)
	for i, addr := range list {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			list[i] = net.JoinHostPort(strings.Trim(addr, "[]"), strconv.Itoa(int(c.Port)))
		}
	}
	return list
}

// newProviderLogger returns a logger that writes the output of providers at debug level.
func (c *Config) newProviderLogger() *log.Logger {
	if c.Log == nil {
		return slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	}
	return slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug)
}
