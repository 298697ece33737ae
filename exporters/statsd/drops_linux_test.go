package statsd

import (
	"net"
	"testing"
)

func TestCountDropsReportsBufferOverflows(t *testing.T) {
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	socket.SetReadBuffer(4096)
	if n := countDrops(socket); n != 0 {
		t.Errorf("a new socket has %d drops", n)
	}
	for range 100 {
		socket.WriteTo(make([]byte, 1000), socket.LocalAddr())
	}
	if n := countDrops(socket); n < 50 || n >= 100 {
		t.Errorf("%d of 100 datagrams count as dropped", n)
	}
}
