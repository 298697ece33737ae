//go:build !linux

package post

import "net"

// A socket is unavailable on this platform, so the methods of net.Conn are used.
type socket struct{}

func newSocket(net.Conn) *socket                 { return nil }
func (s *socket) write(*[2][]byte, bool) error   { panic("BUG: raw socket access is unavailable") }
func (s *socket) read([]byte) (n int, err error) { panic("BUG: raw socket access is unavailable") }
func (s *socket) isReadable() bool               { return false }
func (s *socket) sendQuickAck()                  {}
