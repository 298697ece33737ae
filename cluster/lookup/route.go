package lookup

import (
	"net"
	"net/netip"
)

// This file looks up the routes of this machine. It sends no packet.

// DefaultRouteAddresses are addresses for documentation, which only a default route covers.
var DefaultRouteAddresses = []string{"192.0.2.1:1", "[2001:db8::1]:1"}

// FindSource returns the address from which this machine connects to ip:port, or the zero Addr.
func FindSource(destination string) netip.Addr {
	to, err := netip.ParseAddrPort(destination)
	if err != nil {
		return netip.Addr{}
	}

	// Connecting a UDP socket only selects the route.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()

	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// IsRemote reports whether ip:port is on another machine.
func IsRemote(destination string) bool {
	to, err := netip.ParseAddrPort(destination)
	if err != nil {
		return false
	}

	source := FindSource(destination)
	return !source.IsLoopback() && source != to.Addr().Unmap()
}
