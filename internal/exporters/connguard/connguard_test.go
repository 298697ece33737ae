package connguard

import (
	"io"
	"net"
	"runtime/debug"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// A cannedConn discards requests and returns fixed bytes.
type cannedConn struct {
	net.Conn
	io.Reader
}

func (c cannedConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }
func (cannedConn) Write(p []byte) (int, error)  { return len(p), nil }

// newCheck returns a function that compares the bytes that a client gets after its requests.
func newCheck(t *testing.T, guard func(net.Conn) net.Conn, requests ...string) func(responses, want, wantErr string) {
	return func(responses, want, wantErr string) {
		t.Helper()
		c := guard(cannedConn{Reader: iotest.HalfReader(strings.NewReader(responses))})
		for _, request := range requests {
			c.Write([]byte(request))
		}
		var got []byte
		var err error
		fuzztest.CheckAllocation(t, len(responses), func() { got, err = io.ReadAll(c) })
		if string(got) != want || (err == nil) != (wantErr == "") || (err != nil && !strings.Contains(err.Error(), wantErr)) {
			t.Errorf("%.40q: got %.40q, %v; want %.40q, %q", responses, got, err, want, wantErr)
		}
	}
}

func TestPostgresReturnsOnlyCompleteMessages(t *testing.T) {
	const ready = "Z\x00\x00\x00\x05I"
	large := "D\x00\x04\x00\x04" + strings.Repeat("x", 1<<18)
	f := newCheck(t, NewPostgres)
	f(ready+large+ready, ready+large+ready, "")
	f(ready+"D\x20\x00\x00\x00abc", ready, "unexpected EOF")
	f("D\x00\x00\x00\x03", "", "not from PostgreSQL")
	f("HTTP/1.1 400 Bad Request\r\n", "", "not from PostgreSQL")
	f("Ecould not fork\x00D\x20\x00\x00\x00", "Ecould not fork\x00", "")
}

func TestMySQLRejectsFalseColumnCounts(t *testing.T) {
	const login, query = "\x02\x00\x00\x01\x00\x02", "\x01\x00\x00\x00\x03"
	row := "\x04\x00\x01\x01\xfd\x00\x00\x01" + strings.Repeat("x", 1<<16)
	continued := "\xff\xff\xff\x01\xfe" + strings.Repeat("x", 1<<24-2) + "\x04\x00\x00\x02\xfd\xff\xff\xff"
	f := newCheck(t, NewMySQL, login, query)
	f(row, row, "")
	f(continued, continued, "")
	f("\x04\x00\x00\x01\xfd\x00\x00\x01", "", "declares 65536 columns")
	f("\x09\x00\x00\x01\xfe\x00\x00\x00\x00\x01\x00\x00\x00", "", "declares 4294967296 columns")

	const authSwitch = "\x0a\x00\x00\x02\xfeed25519\x00x"
	newCheck(t, NewMySQL, login)(authSwitch, authSwitch, "")
}

func TestMySQLPassesTLSUnchanged(t *testing.T) {
	const stream = "\x16\x03\x03\xff\xff"
	newCheck(t, NewMySQL, "\x02\x00\x00\x01\x00\x0a")(stream, stream, "")
}

func TestKafkaValidatesResponses(t *testing.T) {
	frame := func(body string) string {
		return "\x00\x00\x00" + string(rune(6+len(body))) + "\x00\x00\x00\x07\x00\x00" + body
	}
	groups := frame("\x00\x00\x00\x01\x00\x01g\xff\xff")
	f := newCheck(t, NewKafka, "\x00\x00\x00\x08\x00\x10\x00\x00\x00\x00\x00\x07") // ListGroups
	f(groups, groups, "")
	f("\x00\x00\x00\x00", "\x00\x00\x00\x00", "") // the response to SASL PLAIN
	f(frame("\xff\xff\xff\xff"), frame("\x00\x00\x00\x00"), "")
	f(frame("\xff\xff\xff\xfe"), "", "does not fit")
	f(frame("\x00\x00\x00\x01\x00\x01\xe9\x00\x00"), "", "not UTF-8")
	f("\x06\x00\x00\x00\x00\x00\x00\x07", "", "unexpected EOF")
	f("\x15\x03\x03\x00\x02\x02\x46", "", "needs TLS")
}

func TestMessagesMustFitIntoTheMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(320 << 20))
	const want = "larger than 20 MiB"
	newCheck(t, NewPostgres)("D\x02\x00\x00\x00", "", want)
	newCheck(t, NewKafka)("\x02\x00\x00\x00\x00\x00\x00\x07", "", want)
	newCheck(t, NewMongoDB)("\x00\x00\x00\x02", "", want)
	full := "\xff\xff\xff\x01" + strings.Repeat("x", 1<<24-1)
	newCheck(t, NewMySQL)(full+full, full, want)
}
