package loki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// syslogRules copy the application name and the severity to labels.
var syslogRules = args.RuleSet{
	{SourceLabels: []string{"__syslog_message_app_name"}, TargetLabel: "app", Regex: "(.*)", Replacement: "$1", Action: args.Action(relabel.Replace)},
	{SourceLabels: []string{"__syslog_message_severity"}, TargetLabel: "level", Regex: "(.*)", Replacement: "$1", Action: args.Action(relabel.Replace)},
}

// syslogBody returns arguments with one listener on port. The text more is added to the listener
// block.
func syslogBody(port int, more string) string {
	return fmt.Sprintf("forward_to = [out]\nrelabel_rules = rules\nlistener {\n address = \"127.0.0.1:%d\"\n %s\n}\n", port, more)
}

// startSyslog runs a component with the arguments from syslogBody.
func startSyslog(t *testing.T, sink *lokitest.TextSink, port int, more string) *lokitest.Component {
	t.Helper()
	return lokitest.StartComponent(t, SourceSyslog(), syslogBody(port, more), map[string]any{"out": Receiver{Sink: sink}, "rules": syslogRules}).AwaitHealthy()
}

// Messages from util-linux logger are parsed in each of its formats.
func TestLoggerMessagesAreParsed(t *testing.T) {
	testenv.RequireIntegration(t, "logger")
	logger, err := exec.LookPath("logger")
	if err != nil {
		t.Skip("there is no logger")
	}
	lokitest.CheckGoroutineLeaks(t)
	f := func(protocol, format string, arguments ...string) {
		t.Helper()
		sink, port := &lokitest.TextSink{}, testnet.ReservePort(t)
		startSyslog(t, sink, port, fmt.Sprintf("protocol = %q\nsyslog_format = %q", protocol, format))
		all := append([]string{"-n", "127.0.0.1", "-P", fmt.Sprint(port), "--" + protocol, "--" + format, "-t", "shop", "-p", "local0.warning"}, arguments...)
		if out, err := exec.Command(logger, append(all, "two words")...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		lokitest.WaitFor(t, "the line arrives", func() bool { return len(sink.Lines()) == 1 })
		if got := sink.Lines()[0]; got != `{app="shop", level="warning"} two words` {
			t.Errorf("%s, %s: got %s", protocol, format, got)
		}
	}
	f("tcp", "rfc5424")
	f("tcp", "rfc5424", "--octet-count", "--sd-id", "a@1", "--sd-param", `b="c"`)
	f("udp", "rfc5424", "--id=7")
	f("tcp", "rfc3164", "--octet-count")
	f("udp", "rfc3164", "--id=7")
}

// testRelay checks that messages relayed by a syslog server are parsed. DIR and PORT in config are
// replaced with a directory and the listener's port.
func testRelay(t *testing.T, program, config string, arguments ...string) {
	if testing.Short() {
		t.Skip("starts a server")
	}
	testenv.RequireIntegration(t, program)
	path, err := exec.LookPath(program)
	if err != nil {
		t.Skip("needs " + program)
	}
	lokitest.CheckGoroutineLeaks(t)
	sink := &lokitest.TextSink{}
	port := testnet.ReservePort(t)
	dir := t.TempDir()
	c := startSyslog(t, sink, port, ``)
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("line %02d", i))
	}
	write("in", strings.Join(want, "\n")+"\n")
	write("conf", strings.NewReplacer("DIR", dir, "PORT", fmt.Sprint(port)).Replace(config))
	for i, a := range arguments {
		arguments[i] = strings.ReplaceAll(a, "DIR", dir)
	}
	cmd := exec.Command(path, arguments...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Log(out.String())
		}
	}()
	lokitest.WaitFor(t, "lines arrive", func() bool { return len(sink.Lines()) >= len(want) })
	got := sink.Lines()
	if len(got) != len(want) || !strings.HasSuffix(got[42], `level="notice"} `+want[42]) || !strings.Contains(got[42], `app="shop"`) {
		t.Errorf("got %d lines, one is %s", len(got), got[42])
	}
	if !c.HasMetric("loki_source_syslog_parsing_errors_total 0") {
		t.Error("some messages were not parsed")
	}
}

func TestRsyslogRelays(t *testing.T) {
	for _, framing := range []string{"traditional", "octet-counted"} {
		t.Run(framing, func(t *testing.T) {
			testRelay(t, "rsyslogd", `global(workDirectory="DIR")
module(load="imfile" mode="polling" pollingInterval="1")
input(type="imfile" file="DIR/in" tag="shop:")
action(type="omfwd" target="127.0.0.1" port="PORT" protocol="tcp" TCP_Framing="`+framing+`" template="RSYSLOG_SyslogProtocol23Format")
`, "-n", "-f", "DIR/conf", "-i", "DIR/pid")
		})
	}
}

func TestSyslogNGRelays(t *testing.T) {
	testRelay(t, "syslog-ng", `@version: 3.38
options { stats-freq(0); };
source s { file("DIR/in" flags(no-parse) default-priority(notice) program-override("shop")); };
destination d { syslog("127.0.0.1" transport("tcp") port(PORT)); };
log { source(s); destination(d); };
`, "-F", "--no-caps", "-f", "DIR/conf", "-R", "DIR/persist", "-p", "DIR/pid", "-c", "DIR/control")
}

// generateCertificate returns a new certificate for the loopback address, and its key.
func generateCertificate(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
}

// Lines arrive over TLS. With a CA, clients need a certificate that it signed.
func TestSyslogOverTLS(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	cert, key := generateCertificate(t)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(cert))
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	sink, port := &lokitest.TextSink{}, testnet.ReservePort(t)
	startSyslog(t, sink, port, fmt.Sprintf("tls_config {\n cert_pem = %q\n key_pem = %q\n ca_pem = %q\n}", cert, key, cert))
	send := func(line string, clientCerts ...tls.Certificate) {
		t.Helper()
		conn, err := tls.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port), &tls.Config{RootCAs: pool, Certificates: clientCerts})
		if err != nil {
			t.Fatal(err)
		}
		_, _ = fmt.Fprintf(conn, "<9>1 - - a - - - %s\n", line)
		if len(clientCerts) == 0 {
			_, _ = conn.Read(make([]byte, 1)) // wait for the server's rejection
		}
		_ = conn.Close()
	}
	send("nobody")
	send("known", pair)
	lokitest.WaitFor(t, "the line arrives", func() bool { return len(sink.Lines()) > 0 })
	if got := sink.Lines(); len(got) != 1 || !strings.HasSuffix(got[0], " known") {
		t.Errorf("got %q", got)
	}
}

// A reload keeps the connections of unchanged listeners, and releases the addresses of changed
// ones.
func TestReloadKeepsSyslogConnections(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	sink := &lokitest.TextSink{}
	unchangedPort := testnet.ReservePort(t)
	changedPort := testnet.ReservePort(t)
	vars := map[string]any{"out": Receiver{Sink: sink}, "rules": syslogRules}
	second := func(more string) string {
		return syslogBody(unchangedPort, "") + fmt.Sprintf("listener {\n address = \"127.0.0.1:%d\"\n protocol = \"udp\"\n %s\n}", changedPort, more)
	}
	c := lokitest.StartComponent(t, SourceSyslog(), second(""), vars).AwaitHealthy()
	conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", unchangedPort))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = conn.Write([]byte("<9>1 - - a - - - before\n"))
	lokitest.WaitFor(t, "a line arrives", func() bool { return len(sink.Lines()) == 1 })
	other := &lokitest.TextSink{}
	vars["out"] = Receiver{Sink: other}
	c.Update(second(`syslog_format = "raw"`), vars)
	_, _ = conn.Write([]byte("<9>1 - - a - - - after\n"))
	lokitest.WaitFor(t, "a line arrives elsewhere", func() bool { return len(other.Lines()) == 1 })
	c.AwaitHealthy()
	d := c.DebugInfo().(syslogDebug)
	if len(d.Listeners) != 2 || !d.Listeners[0].Ready || !d.Listeners[1].Ready {
		t.Errorf("debug information is %+v", d)
	}
	datagram, err := net.Dial("udp", fmt.Sprintf("127.0.0.1:%d", changedPort))
	if err != nil {
		t.Fatal(err)
	}
	defer datagram.Close()
	_, _ = datagram.Write([]byte("anything"))
	lokitest.WaitFor(t, "a datagram arrives", func() bool { return slices.Contains(other.Lines(), "{} anything") })
	if h, _ := c.Health(); h.State != component.Healthy || !strings.HasPrefix(h.Message, "listening on tcp 127.0.0.1:") {
		t.Errorf("health is %v", h)
	}
}
