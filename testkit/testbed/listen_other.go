//go:build !linux

package testbed

import (
	"errors"
	"net"
)

// listenLoopback always fails: binding a listener to a device requires Linux.
func listenLoopback(string, string) (net.Listener, error) {
	return nil, errors.New("serve a thousand addresses: needs Linux")
}
