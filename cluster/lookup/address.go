package lookup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Prefixes of addresses.
const (
	prefixDNS    = "dns+"       // A and AAAA
	prefixSRV    = "dnssrv+"    // SRV, then A and AAAA
	prefixSRVNoA = "dnssrvnoa+" // SRV
)

// An address is a parsed element of Config.Join.
type address struct {
	text   string // as written
	prefix string // may be empty
	host   string // name, or IP address without brackets
	port   uint16 // 0 if omitted
}

func parseAddress(text string) (address, error) {
	a := address{text: strings.TrimSpace(text)}
	rest := a.text
	for _, prefix := range []string{prefixDNS, prefixSRV, prefixSRVNoA} {
		if after, ok := strings.CutPrefix(rest, prefix); ok {
			a.prefix = prefix
			rest = after
		}
	}

	if ip, err := netip.ParseAddr(strings.Trim(rest, "[]")); err == nil {
		a.host = ip.String() // an IPv6 address has colons, and maybe no port
		return a, nil
	}

	a.host = rest
	if strings.Contains(rest, ":") {
		host, port, err := net.SplitHostPort(rest)
		n, numErr := strconv.ParseUint(port, 10, 16)
		if err != nil || numErr != nil || n == 0 {
			return a, fmt.Errorf("address %q is not host or host:port", text)
		}
		a.host = host
		a.port = uint16(n)
	}

	if a.host == "" || strings.ContainsAny(a.host, "/ ") {
		return a, fmt.Errorf("address %q has no host", text)
	}
	return a, nil
}

// A hostPort is a result of a lookupStep: an IP address or a name, and the port of its SRV record,
// or 0.
type hostPort struct {
	host string
	port uint16
}

// resolveOne returns host:port of every peer behind one address. The error lists all attempts.
func (c *Config) resolveOne(ctx context.Context, a address) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var tried []string
	for _, step := range c.planSteps(a) {
		list, err := step.resolve(ctx, a.host)
		if len(list) > 0 {
			return c.formatAddresses(a, list), nil
		}

		if err == nil {
			err = errors.New("no record")
		}
		tried = append(tried, step.name+": "+err.Error())
	}
	return nil, fmt.Errorf("%q (%s)", a.text, strings.Join(tried, ", "))
}

// A lookupStep is one way to resolve a host.
type lookupStep struct {
	name    string
	resolve func(ctx context.Context, host string) ([]hostPort, error)
}

// planSteps returns the lookups to try for a, in order.
func (c *Config) planSteps(a address) []lookupStep {
	if _, err := netip.ParseAddr(a.host); err == nil {
		useIP := func(context.Context, string) ([]hostPort, error) { return []hostPort{{host: a.host}}, nil }
		return []lookupStep{{"IP", useIP}}
	}

	hosts := lookupStep{"A/AAAA", c.lookupHost}
	srv := lookupStep{"SRV", c.resolveSRV}
	switch {
	case a.prefix == prefixDNS:
		return []lookupStep{hosts}
	case a.prefix == prefixSRV:
		return []lookupStep{srv}
	case a.prefix == prefixSRVNoA:
		return []lookupStep{{"SRV", c.lookupSRV}}
	}
	return []lookupStep{hosts, srv}
}

// formatAddresses returns host:port of each result, with the port that takes precedence.
func (c *Config) formatAddresses(a address, list []hostPort) []string {
	var out []string
	for _, f := range list {
		port := cmp.Or(a.port, f.port, c.Port)
		out = append(out, net.JoinHostPort(f.host, strconv.Itoa(int(port))))
	}
	return out
}

func (c *Config) resolver() Resolver {
	if c.Resolver != nil {
		return c.Resolver
	}
	return net.DefaultResolver
}

// lookupHost looks up A and AAAA records.
func (c *Config) lookupHost(ctx context.Context, host string) ([]hostPort, error) {
	addrs, err := c.resolver().LookupNetIP(ctx, "ip", host)
	var list []hostPort
	for _, a := range addrs {
		list = append(list, hostPort{host: a.Unmap().String()})
	}
	return list, err
}

// lookupSRV looks up SRV records.
func (c *Config) lookupSRV(ctx context.Context, host string) ([]hostPort, error) {
	_, records, err := c.resolver().LookupSRV(ctx, "", "", host)
	var list []hostPort
	for _, r := range records {
		list = append(list, hostPort{strings.TrimSuffix(r.Target, "."), r.Port})
	}
	return list, err
}

// resolveSRV looks up SRV records and the addresses of their targets. Targets
// without an address are left out while others have one.
func (c *Config) resolveSRV(ctx context.Context, host string) ([]hostPort, error) {
	targets, err := c.lookupSRV(ctx, host)
	if err != nil {
		return nil, err
	}

	var all []hostPort
	var errs []error
	for _, t := range targets {
		at, err := c.lookupHost(ctx, t.host)
		if err != nil {
			errs = append(errs, err)
		}
		for _, f := range at {
			all = append(all, hostPort{f.host, t.port})
		}
	}

	if len(errs) > 0 {
		err = joinErrors(errs)
	}
	return all, err
}
