package testnet

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// This file reserves ports for servers that tests start later.
//
// Listening on port 0 and closing the listener is not enough, because the kernel may assign that
// port again before the server binds it.

// The range lies below the kernel's ephemeral ports.
const firstPort, lastPort = 28000, 32000

// ReservePort returns a port of 127.0.0.1 that is free for TCP and UDP. No other test gets it before t
// has ended, not even in another process: a listener on the following port is the lock.
func ReservePort(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := firstPort + 2*rand.IntN((lastPort-firstPort)/2)
		lock, err := net.Listen("tcp", formatAddr(port+1))
		if err != nil {
			continue
		}
		t.Cleanup(func() { lock.Close() })
		if isFree(formatAddr(port)) {
			return port
		}
	}
	t.Fatalf("no port from %d to %d is free", firstPort, lastPort)
	return 0
}

// ReserveAddr is like ReservePort, and returns host:port.
func ReserveAddr(t testing.TB) string {
	t.Helper()
	return formatAddr(ReservePort(t))
}

func formatAddr(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func isFree(addr string) bool {
	tcp, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", addr)
	return err == nil && udp.Close() == nil
}
