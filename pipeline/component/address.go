package component

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
)

var hostName = regexp.MustCompile(`^[\w.-]*$`)

// checkHost reports a host on which no machine can listen.
func checkHost(host string) error {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil && !hostName.MatchString(host) {
		return fmt.Errorf(`%q is neither an IP address nor a name; write for example "0.0.0.0"`, host)
	}
	return nil
}

// CheckHostAndPort reports an address on which no machine can listen.
func CheckHostAndPort(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return fmt.Errorf(`%q is not a host and a port; write for example "0.0.0.0:4318"`, address)
	}

	_, tcpErr := net.LookupPort("tcp", port)
	_, udpErr := net.LookupPort("udp", port)
	if tcpErr != nil && udpErr != nil {
		return fmt.Errorf("%q has no valid port: use a number up to 65535", address)
	}
	return checkHost(host)
}
