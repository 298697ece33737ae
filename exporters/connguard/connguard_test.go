package connguard

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/iotest"
)

// A cannedConn returns fixed bytes.
type cannedConn struct {
	net.Conn
	io.Reader
}

func (c cannedConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }

// readResponses returns the bytes that a client gets, which reads one at a time.
func readResponses(p Protocol, responses ...string) (string, error) {
	var readers []io.Reader
	for _, response := range responses {
		readers = append(readers, strings.NewReader(response))
	}

	got, err := io.ReadAll(iotest.OneByteReader(New(cannedConn{Reader: io.MultiReader(readers...)}, p)))
	return string(got), err
}

func TestValidResponsesPassUnchanged(t *testing.T) {
	f := func(p Protocol, responses ...string) {
		t.Helper()
		if got, err := readResponses(p, responses...); got != strings.Join(responses, "") || err != nil {
			t.Errorf("%s, %q: got %q, %v", p.server, responses, got, err)
		}
	}
	f(Postgres, "R\x00\x00\x00\x08\x00\x00\x00\x00", "HTTP/1.1 in a later response")
	f(Postgres, "S", "\x16\x03\x03\xff\xff")
	f(Postgres, "N")
	f(Postgres, "Ecould not fork new process\x00")
	f(MySQL, "\x4a\x00\x00\x00\x0a8.0.36\x00 and more than the checked bytes", "\x16\x03\x03\xff\xff")
	f(MySQL, "\x17\x00\x00\x00\xff\x10\x04Too many connections")
	f(Redis, "-NOAUTH Authentication required.\r\n")
	f(ZooKeeper, "\x00\x00\x00\x25\x00\x00\x00\x00")
	f(ZooKeeper)
}

func TestOtherServersAreRejected(t *testing.T) {
	f := func(p Protocol, response string) {
		t.Helper()
		got, err := readResponses(p, response)
		if got != "" || err == nil || !strings.Contains(err.Error(), "is not from "+p.server) {
			t.Errorf("%s, %q: got %q, %v", p.server, response, got, err)
		}
	}
	for _, p := range []Protocol{Postgres, MySQL, Redis, ZooKeeper} {
		f(p, "HTTP/1.1 400 Bad Request\r\n")
		f(p, "SSH-2.0-OpenSSH_9.2p1\r\n")
		f(p, "\x15\x03\x03\x00\x02\x02\x46")
	}
	f(Postgres, "\x4a\x00\x00\x00\x0a8.0.36\x00")
}
