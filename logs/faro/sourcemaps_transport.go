package faro

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
)

// A downloadTransport checks the origin and the address of each request, also after a redirect. It
// keeps no connection, because downloads are rare.
type downloadTransport struct {
	origins []string

	findProxy func(*http.Request) (*url.URL, error)
	lookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

func newTransport(origins []string) downloadTransport {
	return downloadTransport{origins, http.ProxyFromEnvironment, net.DefaultResolver.LookupNetIP}
}

func (t downloadTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := checkOrigin(r.URL, t.origins); err != nil {
		return nil, err
	}
	isNamed := slices.ContainsFunc(t.origins, func(pattern string) bool { return namesHost(pattern, r.URL) })

	proxy, err := t.findProxy(r)
	if err != nil {
		return nil, err
	}

	// The dialer sees the address that is really used, unless that is the proxy's.
	var dialer net.Dialer
	if proxy == nil {
		dialer.Control = func(_, address string, _ syscall.RawConn) error {
			to, _ := netip.ParseAddrPort(address)
			return checkAddress(to.Addr(), isNamed)
		}
	} else if err := t.checkProxiedHost(r.Context(), r.URL.Hostname(), isNamed); err != nil {
		return nil, err
	}

	transport := http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true, Proxy: http.ProxyURL(proxy)}
	return transport.RoundTrip(r)
}

// checkProxiedHost checks all addresses that a proxy may find for a host. A name that only the proxy
// can resolve may be private.
func (t downloadTransport) checkProxiedHost(ctx context.Context, host string, isNamed bool) error {
	if ip, err := netip.ParseAddr(host); err == nil {
		return checkAddress(ip, isNamed)
	}
	if isNamed {
		return nil
	}

	addresses, err := t.lookUp(ctx, "ip", host)
	if err != nil {
		return fmt.Errorf("%w; to leave the lookup to the proxy, name the host in download_from_origins", err)
	}
	for _, ip := range addresses {
		if err := checkAddress(ip, false); err != nil {
			return err
		}
	}
	return nil
}

func checkOrigin(u *url.URL, origins []string) error {
	matches := func(pattern string) bool { return matchOrigin(pattern, u) }
	if !isHTTP(u.String()) || !slices.ContainsFunc(origins, matches) {
		return fmt.Errorf("%s://%.100s is not in download_from_origins", u.Scheme, u.Host)
	}
	return nil
}

// namesHost reports whether a URL fits a pattern that spells out its host or its domain. With any
// other wildcard, a sender could choose a name of its own, and so any address.
func namesHost(pattern string, u *url.URL) bool {
	_, host, _ := splitOrigin(pattern)
	name := strings.TrimPrefix(strings.TrimSuffix(host, ":*"), "*.")
	hasZone := strings.Contains(u.Host, "%") // any text may follow an IPv6 address
	return !strings.Contains(name, "*") && !hasZone && matchOrigin(pattern, u)
}

// checkAddress rejects a metadata service, and any other address that is not public unless the
// configuration names its host.
func checkAddress(ip netip.Addr, isNamed bool) error {
	ip = ip.Unmap().WithZone("")
	if nat64.Contains(ip) {
		ip, _ = netip.AddrFromSlice(ip.AsSlice()[12:])
	}

	switch {
	case isMetadataAddress(ip):
		return fmt.Errorf("%s is the address of a metadata service", ip)
	case !isNamed && !isPublicAddress(ip):
		return fmt.Errorf("%s is not a public address; to allow it, name the host in download_from_origins", ip)
	}
	return nil
}

// isMetadataAddress reports whether a cloud may serve the credentials of this machine at ip.
func isMetadataAddress(ip netip.Addr) bool {
	known := []string{"100.100.100.200", "168.63.129.16", "fd00:ec2::254", "fd20:ce::254"}
	return ip.IsLinkLocalUnicast() || slices.Contains(known, ip.String())
}

var (
	nat64      = netip.MustParsePrefix("64:ff9b::/96") // ends with an IPv4 address
	globalIPv6 = netip.MustParsePrefix("2000::/3")

	// specialRanges are those of IANA's special-purpose registries for which netip has no test.
	specialRanges = []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"),       // this network
		netip.MustParsePrefix("100.64.0.0/10"),   // carrier-grade NAT, and many networks of pods
		netip.MustParsePrefix("192.0.0.0/24"),    // protocol assignments
		netip.MustParsePrefix("192.0.2.0/24"),    // documentation
		netip.MustParsePrefix("192.88.99.0/24"),  // 6to4 relays
		netip.MustParsePrefix("198.18.0.0/15"),   // benchmarks
		netip.MustParsePrefix("198.51.100.0/24"), // documentation
		netip.MustParsePrefix("203.0.113.0/24"),  // documentation
		netip.MustParsePrefix("240.0.0.0/4"),     // reserved
		netip.MustParsePrefix("2001::/23"),       // protocol assignments, such as Teredo
		netip.MustParsePrefix("2001:db8::/32"),   // documentation
		netip.MustParsePrefix("2002::/16"),       // 6to4
		netip.MustParsePrefix("3fff::/20"),       // documentation
	}
)

func isPublicAddress(ip netip.Addr) bool {
	isAllocated := ip.Is4() || globalIPv6.Contains(ip)
	isSpecial := slices.ContainsFunc(specialRanges, func(p netip.Prefix) bool { return p.Contains(ip) })
	return isAllocated && ip.IsGlobalUnicast() && !ip.IsPrivate() && !isSpecial
}
