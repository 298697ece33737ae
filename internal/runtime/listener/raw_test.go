package listener

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// connectPair returns both ends of a TCP connection.
func connectPair(t *testing.T) (server net.Conn, client *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	server, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return server, client
}

func TestRawCallsTransferMoreThanSocketsBuffer(t *testing.T) {
	server, client := connectPair(t)
	_ = server.(*net.TCPConn).SetWriteBuffer(64 << 10)
	sent := make([]byte, 2<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)

	written := make(chan error)
	go func() {
		_, err := useRawCalls(server).Write(sent)
		server.Close()
		written <- err
	}()

	received, err := io.ReadAll(useRawCalls(client))
	if err != nil || !bytes.Equal(received, sent) {
		t.Errorf("received %d of %d bytes, or other ones: %v", len(received), len(sent), err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestRawCallsHaveOrdinaryErrors(t *testing.T) {
	listErrors := func(wrap func(net.Conn) net.Conn) (list []string) {
		server, client := connectPair(t)
		c := wrap(server)
		addresses := strings.NewReplacer(c.LocalAddr().String(), "local", c.RemoteAddr().String(), "remote")
		readAndWrite := func() {
			for _, call := range []func([]byte) (int, error){c.Read, c.Write} {
				n, err := call(make([]byte, 1))
				if n != 0 || err == nil {
					t.Fatalf("got %d bytes and the error %v", n, err)
				}
				list = append(list, addresses.Replace(err.Error()))
			}
		}

		_ = c.SetDeadline(time.Unix(1, 0))
		readAndWrite()

		_ = c.SetDeadline(time.Time{})
		_ = client.SetLinger(0) // Close resets the connection
		client.Close()
		readAndWrite()

		c.Close()
		readAndWrite()
		return list
	}

	want := listErrors(func(c net.Conn) net.Conn { return c })
	if diff := cmp.Diff(want, listErrors(useRawCalls)); diff != "" {
		t.Errorf("(-ordinary +raw):\n%s", diff)
	}
}
