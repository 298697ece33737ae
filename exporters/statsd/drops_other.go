//go:build !linux

package statsd

import "syscall"

// countDrops returns 0, because only Linux counts the dropped datagrams of a socket.
func countDrops(syscall.Conn) uint32 { return 0 }
