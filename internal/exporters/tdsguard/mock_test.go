package tdsguard

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"encoding/binary"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"
	"github.com/microsoft/go-mssqldb/msdsn"
)

// A mock is a server in memory, and the dialer that connects every address to it. It has its own
// code for packets, so that an error in the guard's code cannot cancel out.
type mock struct {
	encryption   byte        // the value in the response to PRELOGIN; encryptStrict starts with TLS
	tls          *tls.Config // nil: no handshake is expected
	user         string      // in the URL; empty: me
	browser      string      // replaces the response of the SQL Server Browser
	prelogin     string      // replaces the response to PRELOGIN
	logins       []string    // the responses to the first logins
	responses    []string    // the responses to the first queries; "" waits for a cancellation
	chunkBytes   int         // of the payload in a packet; 0: 4,088
	beforePacket func()      // may delay a packet

	closesAfterLogin bool // keeps the driver from waiting for the rest of a login

	running sync.WaitGroup
	mu      sync.Mutex
	conns   []net.Conn
	events  []string // the requests, and how they have arrived
}

func (m *mock) record(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, fmt.Sprintf(format, args...))
}

func (m *mock) pop(list *[]string, fallback string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(*list) > 0 {
		fallback, *list = (*list)[0], (*list)[1:]
	}
	return fallback
}

// HostName keeps the driver from resolving names.
func (m *mock) HostName() string { return "" }

func (m *mock) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	m.record("dial %s %s", network, address)
	client, server := newBufferedPipe(&m.running)
	m.mu.Lock()
	m.conns = append(m.conns, client)
	m.mu.Unlock()
	m.running.Go(func() {
		defer server.Close()
		if network == "udp" {
			_, _ = server.Read(make([]byte, 100))
			_, _ = io.WriteString(server, cmp.Or(m.browser, instances))
			return
		}
		m.serve(server)
	})
	return client, nil
}

// stop closes the connections, which the driver leaves open after some errors.
func (m *mock) stop() {
	for _, c := range m.conns {
		_ = c.Close()
	}
	m.running.Wait()
}

// A bufferedConn queues its writes, as a socket does.
type bufferedConn struct {
	net.Conn
	queue chan []byte
}

func (c bufferedConn) Write(p []byte) (int, error) {
	c.queue <- append([]byte(nil), p...)
	return len(p), nil
}

func (c bufferedConn) Close() error { close(c.queue); return nil }

func newBufferedPipe(running *sync.WaitGroup) (client, server net.Conn) {
	client, end := net.Pipe()
	queue := make(chan []byte, 16)
	running.Go(func() {
		defer end.Close()
		for p := range queue {
			_, _ = end.Write(p)
		}
	})
	return client, bufferedConn{end, queue}
}

func (m *mock) serve(socket net.Conn) {
	c := socket
	if m.encryption == encryptStrict {
		c = m.acceptTLS(socket)
	}
	_, request := receive(c)
	if len(request) < 32 {
		return
	}
	m.record("prelogin %x", request)
	if m.prelogin != "" {
		m.send(c, packetReply, m.prelogin)
		return
	}
	m.send(c, packetReply, "\x00\x00\x0b\x00\x06\x01\x00\x11\x00\x01\xff\x10\x00\x00\x00\x00\x00"+string(m.encryption))
	if m.encryption != encryptStrict && m.encryption != encryptNotSupported {
		tunnel := &tunnelConn{Conn: socket, mock: m}
		c = m.acceptTLS(tunnel)
		tunnel.finished = true
	}
	if _, request = receive(c); request == nil {
		return
	}
	m.record("login tls=%t %x", c != socket, request)
	if m.encryption == encryptOff {
		c = socket
	}
	m.send(c, packetReply, m.pop(&m.logins, loginAck+done(0)))
	if !m.closesAfterLogin {
		m.serveQueries(c, c != socket)
	}
}

func (m *mock) serveQueries(c net.Conn, encrypted bool) {
	for packetType, request := receive(c); request != nil; packetType, request = receive(c) {
		if packetType == packetAttention {
			m.send(c, packetReply, done(doneAttention))
			continue
		}
		m.record("query tls=%t %x", encrypted, request)
		if response := m.pop(&m.responses, intResult); response != "" {
			m.send(c, packetReply, response)
		}
	}
}

func (m *mock) acceptTLS(transport net.Conn) net.Conn {
	config := m.tls.Clone()
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		m.record("hello name=%s protocols=%q versions=%x", hello.ServerName, hello.SupportedProtos, hello.SupportedVersions)
		return nil, nil
	}
	c := tls.Server(transport, config)
	_ = c.Handshake() // an error repeats at the first read
	return c
}

// receive returns a message, or nil. Like SQL Server, it expects each packet in one read, and
// therefore in one TLS record.
func receive(c net.Conn) (packetType byte, message []byte) {
	message, packet := []byte{}, make([]byte, 4096)
	for number := byte(1); ; number++ {
		n, _ := c.Read(packet)
		if n < 8 || n != int(binary.BigEndian.Uint16(packet[2:])) || packet[6] != number {
			return 0, nil
		}
		if message = append(message, packet[8:n]...); packet[1]&1 != 0 {
			return packet[0], message
		}
	}
}

func (m *mock) send(c net.Conn, packetType byte, message string) {
	for status := byte(0); status == 0; {
		n := min(len(message), cmp.Or(m.chunkBytes, 4088))
		if n == len(message) {
			status = 1
		}
		if m.beforePacket != nil {
			m.beforePacket()
		}
		_, _ = c.Write(append([]byte{packetType, status, byte((n + 8) >> 8), byte(n + 8), 0, 51, 1, 0}, message[:n]...))
		message = message[n:]
	}
}

// A tunnelConn is the server's side of a handshake in packets.
type tunnelConn struct {
	net.Conn
	mock     *mock
	finished bool
	unread   []byte
}

func (c *tunnelConn) Read(p []byte) (int, error) {
	if c.finished {
		return c.Conn.Read(p)
	}
	if len(c.unread) == 0 {
		var packetType byte
		if packetType, c.unread = receive(c.Conn); packetType != packetPrelogin {
			return 0, io.ErrUnexpectedEOF
		}
		c.mock.record("flight")
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *tunnelConn) Write(p []byte) (int, error) {
	if c.finished {
		return c.Conn.Write(p)
	}
	c.mock.send(c.Conn, packetPrelogin, string(p))
	return len(p), nil
}

// newCertificate returns the configuration of a server with these names, and the file to trust.
func newCertificate(t *testing.T, names ...string) (*tls.Config, string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{DNSNames: names, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(t, err)
	file := filepath.Join(t.TempDir(), "server.pem")
	check(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, SessionTicketsDisabled: true}, file
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open returns a database with one connection to m. The address may end with parameters.
func (m *mock) open(t testing.TB, address string, guarded bool) *sql.DB {
	config, err := msdsn.Parse("sqlserver://" + cmp.Or(m.user, "me") + ":hush@" + address)
	check(t, err)
	config.NoTraceID = true // a random ID would differ between two logins
	connector := NewConnector(config, m)
	if !guarded {
		plain := mssql.NewConnectorConfig(config)
		plain.Dialer, connector = m, plain
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(1)
	return db
}

// query returns the rows of all result sets and the error as text.
func query(ctx context.Context, db *sql.DB, text string) string {
	rows, err := db.QueryContext(ctx, text)
	if err != nil {
		return "error: " + err.Error()
	}
	defer rows.Close()
	var result strings.Builder
	for more := true; more; more = rows.NextResultSet() {
		names, _ := rows.Columns()
		for rows.Next() {
			values := make([]any, len(names))
			pointers := make([]any, len(names))
			for i := range values {
				pointers[i] = &values[i]
			}
			if err := rows.Scan(pointers...); err != nil {
				return "error: " + err.Error()
			}
			fmt.Fprint(&result, values)
		}
	}
	if err := rows.Err(); err != nil {
		return result.String() + "error: " + err.Error()
	}
	return result.String()
}

// run returns the results of two queries, each of several packets, and the events of the server.
func (m *mock) run(t testing.TB, address string, guarded bool) (results [2]string, events string) {
	db := m.open(t, address, guarded)
	for i := range results {
		results[i] = query(context.Background(), db, "SELECT 1"+strings.Repeat(" ", 2500))
	}
	_ = db.Close()
	m.stop()
	return results, strings.Join(m.events, "\n")
}

// compareWithUnguarded fails the test unless the guard changes neither the results nor the requests.
func compareWithUnguarded(t *testing.T, address string, newMock func() *mock) (results [2]string, events string) {
	t.Helper()
	want, wantEvents := newMock().run(t, address, false)
	results, events = newMock().run(t, address, true)
	if results != want {
		t.Errorf("%s: results are\n%.300q\nwithout the guard:\n%.300q", address, results, want)
	}
	if events != wantEvents {
		t.Errorf("%s: the server has received\n%.1500s\nwithout the guard:\n%.1500s", address, events, wantEvents)
	}
	return results, events
}
