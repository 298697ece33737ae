package otelcol

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testnet"
)

// sendSyslog starts an exporter for a port on loopback, and gives it one request with the messages.
func sendSyslog(t *testing.T, network string, port int, messages ...string) {
	address := reserveAddrs(t, 1)[0]
	startNode(t, t.TempDir(), receiveFor(address, "exporter.syslog", "logs")+fmt.Sprintf(`
		otelcol.exporter.syslog "a" {
			endpoint = "127.0.0.1"
			network  = %q
			port     = %d
			tls { insecure = true }
			%s
		}`, network, port, fastRetries))
	var records []string
	for _, m := range messages {
		records = append(records, fmt.Sprintf(`{"timeUnixNano": "1772359200000000000", "attributes": [{"key": "message", "value": {"stringValue": %q}}]}`, m))
	}
	postJSON(t, address, "logs", `{"resourceLogs": [{"scopeLogs": [{"logRecords": [`+strings.Join(records, ",")+`]}]}]}`)
}

const syslogHeader = "<165>1 2026-03-01T10:00:00Z - - - - - "

func TestSyslogWaitsForItsServerAndEscapesNewlines(t *testing.T) {
	port := testnet.ReservePort(t)
	sendSyslog(t, "tcp", port, "one\n<0>1 forged", "two")
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_ = l.SetDeadline(time.Now().Add(waitTimeout))
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, _ := io.ReadAll(conn); string(got) != syslogHeader+"one#012<0>1 forged\n"+syslogHeader+"two\n" {
		t.Errorf("got %q", got)
	}
}
