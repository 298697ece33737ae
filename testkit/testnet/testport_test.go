package testnet

import (
	"testing"
)

func TestReservedPortsAreDistinctAndFree(t *testing.T) {
	seen := map[string]bool{}
	for range 300 {
		addr := ReserveAddr(t)
		if seen[addr] || !isFree(addr) {
			t.Fatalf("%s is reserved twice or in use", addr)
		}
		seen[addr] = true
	}
}
