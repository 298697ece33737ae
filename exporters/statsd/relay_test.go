package statsd

import (
	"log/slog"
	"net"
	"testing"
	"time"
)

// An outdatedConn is connected to an earlier address of the relay's name.
type outdatedConn struct{ net.Conn }

func (outdatedConn) RemoteAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2)} }

func TestRelayMovesOnlyIfItsAddressHasChanged(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	r := New(slog.New(slog.DiscardHandler))
	update := func() net.Conn {
		if err := r.updateRelay(Settings{Relay: server.LocalAddr().String()}); err != nil {
			t.Fatal(err)
		}
		r.relay.resolvedAt = time.Now().Add(-resolveInterval)
		return r.relay.conn
	}

	first := update()
	if update() != first {
		t.Error("the socket was replaced although the address is the same")
	}

	r.relay.conn = outdatedConn{first}
	moved := update()
	defer moved.Close()
	if got, want := moved.RemoteAddr().String(), server.LocalAddr().String(); got != want {
		t.Errorf("the relay sends to %s, want %s", got, want)
	}
}
