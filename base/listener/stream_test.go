package listener

import (
	"bufio"
	"context"
	"io"
	"net"
	"testing"
	"time"
)

func TestSuccessorContinuesTheConnectionsOfItsSettings(t *testing.T) {
	var sockets Sockets
	lines := make(chan string, 10)
	start := func(name string, security any) (net.Addr, func()) {
		address := Address{Network: "tcp", Address: "127.0.0.1:0"}
		l := listen(t, &sockets, Config{Address: address, OneWay: true, PassesOn: true, Security: security})
		return l.Addr(), runUntilStopped(t, t.Context(), func(ctx context.Context) {
			ServeConnections(ctx, l, time.Minute, func(c net.Conn) {
				in := bufio.NewScanner(c)
				in.Split(PassOnLines(c, bufio.ScanLines))
				for in.Scan() {
					lines <- name + ": " + in.Text()
				}
			})
		})
	}

	addr, stop := start("a", nil)
	c := dial(t, addr)
	send := func(text, want string) {
		t.Helper()
		_, _ = io.WriteString(c, text)
		select {
		case got := <-lines:
			if got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("%q has not arrived", want)
		}
	}
	send("one\ntw", "a: one")

	// The successor starts first.
	_, stopNext := start("b", nil)
	stop()
	send("o\nthr", "b: two")

	// The successor starts later.
	sockets.Retain(func(Address) bool { return true })
	stopNext()
	_, stop = start("c", nil)
	sockets.Retain(nil)
	send("ee\nfour", "c: three")

	_, stopNext = start("d", "needs a certificate")
	defer stopNext()
	stop()
	send("", "d: four")
	if _, err := c.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("after a change of TLS, the sender reads %v", err)
	}
}
