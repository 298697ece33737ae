package exporters

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

func TestOversizedDatagramIsRejectedAlone(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	p := startPoster(t, Syslog(), map[string]any{"endpoint": "127.0.0.1", "port": server.LocalAddr().(*net.UDPAddr).Port, "network": "udp"})
	data := plog.NewLogs()
	records := data.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	for _, size := range []int{70_000, 10, 70_000} {
		records.AppendEmpty().Attributes().PutStr("message", strings.Repeat("x", size))
	}
	if r := postLogs(t, p, data); r.Outcome != deliver.Taken || r.Rejected != 2 {
		t.Errorf("got %+v", r)
	}
}

func TestSyslogDelimitersAreEscapedOrReplaced(t *testing.T) {
	record := plog.NewLogRecord()
	record.SetObservedTimestamp(1772359200e9)
	record.Body().SetStr("the body")
	_ = record.Attributes().FromRaw(map[string]any{"priority": 34, "appname": "my app", "structured_data": map[string]any{"a@1": map[string]any{"k=": `"]`}}})
	for protocol, want := range map[string]string{
		"rfc5424": `<34>1 2026-03-01T10:00:00Z - my_app - - [a@1 k_="\"\]"] the body`,
		"rfc3164": `<34>Mar  1 10:00:00 - my_app: the body`,
	} {
		if got := formatMessage(record, protocol); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
}

func TestRequestFailsIfTheServerRejectsTheCertificate(t *testing.T) {
	for auth, want := range map[tls.ClientAuthType]deliver.Outcome{tls.NoClientCert: deliver.Taken, tls.RequireAnyClientCert: deliver.Failed} {
		cert := testcert.New("syslog")
		cfg := cert.NewServerConfig()
		cfg.ClientAuth = auth
		l, err := tls.Listen("tcp", "127.0.0.1:0", cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				_, _ = io.Copy(io.Discard, conn)
				conn.Close()
			}
		}()
		p := startPoster(t, Syslog(), map[string]any{"endpoint": "127.0.0.1", "port": l.Addr().(*net.TCPAddr).Port, "tls::ca_pem": string(cert.CertPEM)})
		if r := postLogs(t, p, newLogs("", "a")); r.Outcome != want {
			t.Errorf("%v: got %+v", auth, r)
		}
	}
}
