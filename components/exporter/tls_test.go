package exporter

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
	"github.com/divvy-collector/divvy/internal/testkit/testport"
)

// writeCertificate writes a self-signed certificate for 127.0.0.1 and its key into one file,
// which the user of a server can read.
func writeCertificate(t *testing.T) (path string) {
	t.Helper()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = "test"
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	encodedKey, _ := x509.MarshalPKCS8PrivateKey(key)
	path = filepath.Join(t.TempDir(), "tls.pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey})...)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	dropPrivileges(t, new(exec.Cmd), path)
	return path
}

// startTLSProxy terminates TLS for a scripted server. The function negotiate precedes the handshake.
func startTLSProxy(t *testing.T, server *fuzztest.ScriptedServer, negotiate func(client, server net.Conn)) (address string) {
	path := writeCertificate(t)
	certificate, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { listener.Close(); running.Wait() })
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() {
				defer client.Close()
				plain, err := net.Dial("tcp", server.Address)
				if err != nil {
					return
				}
				negotiate(client, plain)
				secure := tls.Server(client, &tls.Config{Certificates: []tls.Certificate{certificate}})
				running.Go(func() { io.Copy(plain, secure); plain.Close() })
				io.Copy(secure, plain)
			})
		}
	})
	return listener.Addr().String()
}

func TestPostgresRejectsAFalseLengthAboveTLS(t *testing.T) {
	server := fuzztest.StartStreamServer(t, newPostgresScript())
	address := startTLSProxy(t, server, func(client, _ net.Conn) {
		io.CopyN(io.Discard, client, 8)
		io.WriteString(client, "S")
	})
	e := startScriptedExporter(t, server, Postgres(), `data_source_names = ["postgresql://me@`+address+`/shop?sslmode=require"]; enabled_collectors = ["database"]`,
		"", `pg_database_size_bytes{datname="shop"} 7`)
	if _, requested := e.scrapeWith(t, fuzztest.Replacement{Unframed: true, Response: []byte("R\x30\x00\x00\x00")}); !requested {
		t.Error("the response is not requested")
	}
}

func TestPostgresFollowsItsTLSMode(t *testing.T) {
	t.Parallel()
	trusted, untrusted := writeCertificate(t), writeCertificate(t)
	rules := filepath.Join(filepath.Dir(trusted), "hba.conf")
	if err := os.WriteFile(rules, []byte("host postgres all all trust\nhostssl template1 all all trust\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	plain := startPostgres(t)
	secure := startPostgres(t, "--ssl=on", "--ssl_cert_file="+trusted, "--ssl_key_file="+trusted, "--hba_file="+rules)
	for _, c := range []struct{ port, settings, want string }{
		{secure, "", "encrypted"},
		{secure, "sslmode=disable", "plain"},
		{secure, "sslmode=allow", "plain"},
		{secure, "sslmode=allow dbname=template1", "encrypted"},
		{secure, "sslmode=prefer", "encrypted"},
		{secure, "sslmode=require connect_timeout=60", "encrypted"},
		{secure, "sslmode=require sslrootcert=" + untrusted, "unknown authority"},
		{secure, "sslmode=verify-full sslrootcert=" + trusted, "encrypted"},
		{secure, "sslmode=verify-full sslrootcert=" + untrusted, "unknown authority"},
		{secure, "sslmode=verify-full host=other hostaddr=127.0.0.1 sslrootcert=" + trusted, "other"},
		{secure, "sslmode=verify-ca host=other hostaddr=127.0.0.1 sslrootcert=" + trusted, "encrypted"},
		{plain + "," + secure, "sslmode=verify-full host=other,127.0.0.1 hostaddr=127.0.0.1,127.0.0.1 sslrootcert=" + trusted, "encrypted"},
		{plain, "sslmode=prefer", "plain"},
		{plain, "", "SSL is not enabled"},
	} {
		got := queryText(t, "postgres", "host=127.0.0.1 user=admin dbname=postgres port="+c.port+" "+c.settings,
			"SELECT CASE WHEN ssl THEN 'encrypted' ELSE 'plain' END FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
		if !strings.Contains(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.settings, got, c.want)
		}
	}
}

func TestMySQLRejectsAFalseColumnCountAboveTLS(t *testing.T) {
	script := newMySQLScript()
	greeting, login := &script.Exchanges[0], &script.Exchanges[1]
	greeting.Response = strings.Replace(greeting.Response, "\xff\xf7", "\xff\xff", 1) // the capability TLS
	login.Response = encodeMySQLPackets(3, login.Response[4:])
	server := fuzztest.StartStreamServer(t, script)
	address := startTLSProxy(t, server, func(client, server net.Conn) {
		io.CopyN(client, server, int64(len(greeting.Response)))
		io.CopyN(io.Discard, client, 36)
	})
	e := startScriptedExporter(t, server, MySQL(), `data_source_name = "me:hush@tcp(`+address+`)/?tls=skip-verify"; set_collectors = ["global_status"]`,
		"", `mysql_global_status_commands_total{command="select"} 7`)
	status := slices.IndexFunc(script.Exchanges, func(e fuzztest.Exchange) bool { return e.Pattern == "GLOBAL STATUS" })
	if _, requested := e.scrapeWith(t, fuzztest.Replacement{Exchange: uint8(status), Response: []byte(encodeMySQLPackets(1, "\xfd\xff\xff\xff"))}); !requested {
		t.Error("the response is not requested")
	}
}

func TestMySQLWorksWithTLSAndCompression(t *testing.T) {
	t.Parallel()
	certificate := writeCertificate(t)
	address := startMySQL(t, "--ssl-cert="+certificate, "--ssl-key="+certificate)
	const query = "SELECT IF(VARIABLE_VALUE = '', 'plain', 'encrypted') FROM information_schema.SESSION_STATUS WHERE VARIABLE_NAME = 'Ssl_version'"
	for parameters, want := range map[string]string{
		"tls=skip-verify": "encrypted", "tls=preferred&compress=true": "encrypted", "compress=true": "plain", "tls=true": "unknown authority",
	} {
		if got := queryText(t, "mysql", fmt.Sprintf("root@tcp(%s)/?%s", address, parameters), query); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", parameters, got, want)
		}
	}
}

func TestRedisWorksWithClientCertificates(t *testing.T) {
	t.Parallel()
	certificate, port := writeCertificate(t), strconv.Itoa(testport.Reserve(t))
	startRedis(t, "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", certificate, "--tls-ca-cert-file", certificate)
	client := fmt.Sprintf("redis_addr = \"rediss://127.0.0.1:%s\"\ntls_client_cert_file = %q\ntls_client_key_file = %[2]q\n", port, certificate)
	startExporter(t, Redis(), client+fmt.Sprintf("tls_ca_cert_file = %q", certificate)).scrape("", "redis_up 1")
	startExporter(t, Redis(), client).scrape("", "redis_up 0", `redis_exporter_last_scrape_error{err="tls: failed to verify certificate`)
}

func TestMemcachedWorksWithTLS(t *testing.T) {
	t.Parallel()
	certificate, port := writeCertificate(t), strconv.Itoa(testport.Reserve(t))
	startServer(t, exec.Command(findProgram(t, "memcached", "memcached"), "-p", port, "-l", "127.0.0.1", "-u", "nobody",
		"-Z", "-o", "ssl_chain_cert="+certificate+",ssl_key="+certificate), newDialCheck("tcp", "127.0.0.1:"+port))
	arguments := "address = \"127.0.0.1:" + port + "\"\ntimeout = \"30s\"\ntls_config { ca_file = %q }"
	startExporter(t, Memcached(), fmt.Sprintf(arguments, certificate)).scrape("", "memcached_up 1")
	startExporter(t, Memcached(), fmt.Sprintf(arguments, writeCertificate(t))).scrape("", "memcached_up 0")
}

// queryText returns the only value in the result of a query, or the text of the error.
func queryText(t *testing.T, driver, source, query string) (text string) {
	t.Helper()
	db, err := sql.Open(driver, source)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.QueryRow(query).Scan(&text); err != nil {
		return err.Error()
	}
	return text
}
