package lookup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// Self configures how a node finds its advertise address. The zero value checks no interface.
type Self struct {
	Address    string   // host or host:port to advertise; empty: detect it
	Interfaces []string // searched if Address is empty; "all" selects every interface

	Listen   netip.AddrPort // the listen address; its port is the default for Address
	Resolver Resolver       // of a name in Address; nil: net.DefaultResolver

	// Addrs returns the addresses of one interface, or of all for "all". If it is nil, the
	// interfaces of this machine are used.
	Addrs func(name string) ([]netip.Addr, error)
}

// Find returns the advertise address: Address, else the listen address if it is specific, else the
// best address of the interfaces (global before link-local, IPv4 before IPv6). It falls back to the
// loopback address, which only nodes on the same machine can reach. It fails only if Address is
// unusable.
func (s *Self) Find(ctx context.Context) (netip.AddrPort, error) {
	port := s.Listen.Port()
	if s.Address != "" {
		return s.resolveAddress(ctx, port)
	}
	if at := s.Listen.Addr(); at.IsValid() && !at.IsUnspecified() {
		return netip.AddrPortFrom(at.Unmap(), port), nil
	}
	if at, ok := s.findInterfaceAddr(); ok {
		return netip.AddrPortFrom(at, port), nil
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port), nil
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

// findInterfaceAddr returns the best usable address of the interfaces. It skips interfaces that do
// not exist.
func (s *Self) findInterfaceAddr() (netip.Addr, bool) {
	addrs := s.Addrs
	if addrs == nil {
		addrs = listInterfaceAddrs
	}

	var all []netip.Addr
	for _, name := range s.Interfaces {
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
		return netip.Addr{}, false
	}
	return all[0], true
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
