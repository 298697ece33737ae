package lookup

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Self configures how a node finds its advertise address. The zero value checks no interface.
type Self struct {
	Address    string   // host or host:port to advertise; empty: detect it
	Interfaces []string // searched if Address is empty; "all" selects every interface
	Join       []string // as in Config; the route to them selects the address if Interfaces have none

	// PrefersRoute makes that route also win over Interfaces, which are only a guess.
	PrefersRoute bool

	Listen   netip.AddrPort // the listen address; its port is the default for Address
	Resolver Resolver       // of a name in Address; nil: net.DefaultResolver

	// Addrs returns the addresses of one interface, or of all for "all". If it is nil, the
	// interfaces of this machine are used.
	Addrs func(name string) ([]netip.Addr, error)
}

// Find returns the advertise address: Address, else the listen address if it is specific, else the
// best address of the interfaces (global before link-local, IPv4 before IPv6). If they have no global
// one, it prefers the address of the route to a peer, of the default route, or of any interface. It falls
// back to the loopback address, which only nodes on the same machine can reach. It fails only if Address
// is unusable.
func (s *Self) Find(ctx context.Context) (netip.AddrPort, error) {
	if s.Address == "" {
		return netip.AddrPortFrom(s.detectAddr(ctx), s.Listen.Port()), nil
	}

	resolved, err := s.resolveAddress(ctx, s.Listen.Port())
	if err != nil || !resolved.Addr().IsLoopback() || !s.namesMachine() {
		return resolved, err
	}

	// Debian maps the name of a machine to 127.0.1.1, which is not what its peers find.
	if detected := s.detectAddr(ctx); !detected.IsLoopback() {
		return netip.AddrPortFrom(detected, resolved.Port()), nil
	}
	return resolved, nil
}

// namesMachine reports whether Address is a name other than localhost.
func (s *Self) namesMachine() bool {
	a, _ := parseAddress(s.Address)
	_, err := netip.ParseAddr(a.host)
	return err != nil && !strings.EqualFold(a.host, "localhost")
}

// detectAddr implements Find without Address.
func (s *Self) detectAddr(ctx context.Context) netip.Addr {
	if at := s.Listen.Addr(); at.IsValid() && !at.IsUnspecified() {
		return at.Unmap()
	}

	named := s.findInterfaceAddr(s.Interfaces)
	loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	searchesMachine := len(s.Interfaces) > 0 && s.Addrs == nil
	switch {
	case !searchesMachine:
		return cmp.Or(named, loopback)
	case !named.IsGlobalUnicast():
		routed := findRoutedAddr(slices.Concat(s.lookUpPeers(ctx), DefaultRouteAddresses))
		return cmp.Or(routed, named, s.findInterfaceAddr([]string{"all"}), loopback)
	case s.PrefersRoute && hasAlternative(named):
		// The first interface may be behind a NAT, as in many virtual machines.
		if routed := findRoutedAddr(s.lookUpPeers(ctx)); routed.BitLen() == named.BitLen() {
			return routed
		}
	}
	return named
}

// hasAlternative reports whether this machine has another global address of the same family.
func hasAlternative(addr netip.Addr) bool {
	all, _ := listInterfaceAddrs("all") // without them, there is no choice
	return slices.ContainsFunc(all, func(a netip.Addr) bool { return a != addr && rankAddr(a) == rankAddr(addr) })
}

// routeLookupTimeout is short, because the start waits for it and the default route is nearly as good.
const routeLookupTimeout = 2 * time.Second

func (s *Self) lookUpPeers(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, routeLookupTimeout)
	defer cancel()

	c := Config{Join: s.Join, Port: s.Listen.Port(), Resolver: s.Resolver}
	peers, _ := c.Peers(ctx) // the search for peers reports the error
	return peers
}

// findRoutedAddr returns the first global address from which a destination is reached, or the zero Addr.
func findRoutedAddr(destinations []string) netip.Addr {
	for _, destination := range destinations {
		if source := FindSource(destination); source.IsGlobalUnicast() {
			return source
		}
	}
	return netip.Addr{}
}

// resolveAddress parses and resolves Address.
func (s *Self) resolveAddress(ctx context.Context, port uint16) (netip.AddrPort, error) {
	a, err := parseAddress(s.Address)
	if err != nil || a.prefix != "" {
		return netip.AddrPort{}, fmt.Errorf("advertise address %q is not host or host:port", s.Address)
	}

	if a.port != 0 {
		port = a.port
	}
	if ip, err := netip.ParseAddr(a.host); err == nil {
		return netip.AddrPortFrom(ip.Unmap(), port), nil
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	c := Config{Resolver: s.Resolver}
	ips, err := c.resolver().LookupNetIP(ctx, "ip", a.host)
	if err != nil || len(ips) == 0 {
		return netip.AddrPort{}, fmt.Errorf("advertise address %q cannot be resolved: %w", s.Address, err)
	}
	return netip.AddrPortFrom(slices.MinFunc(ips, compareRanks).Unmap(), port), nil
}

// findInterfaceAddr returns the best usable address of some interfaces, or the zero Addr. It skips
// interfaces that do not exist.
func (s *Self) findInterfaceAddr(names []string) netip.Addr {
	addrs := s.Addrs
	if addrs == nil {
		addrs = listInterfaceAddrs
	}

	var all []netip.Addr
	for _, name := range names {
		list, err := addrs(name)
		if err == nil {
			all = append(all, list...)
		}
	}

	for i := range all {
		all[i] = all[i].Unmap()
	}
	slices.SortStableFunc(all, compareRanks)
	if len(all) == 0 || rankAddr(all[0]) == unusableRank {
		return netip.Addr{}
	}
	return all[0]
}

// unusableRank is the rank of addresses that no peer can use.
const unusableRank = 4

// rankAddr ranks an address; lower is better.
func rankAddr(a netip.Addr) int {
	a = a.Unmap()
	rank := unusableRank
	switch {
	case a.IsGlobalUnicast():
		rank = 0
	case a.IsLinkLocalUnicast():
		rank = 2
	}

	if rank < unusableRank && a.Is6() {
		rank++
	}
	return rank
}

func compareRanks(a, b netip.Addr) int { return rankAddr(a) - rankAddr(b) }

// listInterfaceAddrs returns the addresses of an interface of this machine.
func listInterfaceAddrs(name string) ([]netip.Addr, error) {
	list, err := net.InterfaceAddrs()
	if name != "all" {
		i, lookupErr := net.InterfaceByName(name)
		if lookupErr != nil {
			return nil, lookupErr
		}
		list, err = i.Addrs()
	}
	if err != nil {
		return nil, err
	}

	var addrs []netip.Addr
	for _, a := range list {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			addrs = append(addrs, p.Addr())
		}
	}
	return addrs, nil
}
