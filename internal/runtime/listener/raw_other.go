//go:build !linux || race

package listener

import "net"

// useRawCalls returns c. The race detector needs ordinary system calls to see that a write precedes
// the read of its bytes.
func useRawCalls(c net.Conn) net.Conn { return c }
