package exporter

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testnet"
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

	const compression = "SELECT VARIABLE_VALUE FROM information_schema.SESSION_STATUS WHERE VARIABLE_NAME = 'Compression'"
	if got := queryText(t, "mysql", "root@tcp("+address+")/?compress=true", compression); got != "ON" {
		t.Errorf("compression is %q", got)
	}
}

func TestRedisWorksWithClientCertificates(t *testing.T) {
	t.Parallel()
	certificate, port := writeCertificate(t), strconv.Itoa(testnet.ReservePort(t))
	startRedis(t, "--tls-port", port, "--tls-cert-file", certificate, "--tls-key-file", certificate, "--tls-ca-cert-file", certificate)
	client := fmt.Sprintf("redis_addr = \"rediss://127.0.0.1:%s\"\ntls_client_cert_file = %q\ntls_client_key_file = %[2]q\n", port, certificate)
	startExporter(t, Redis(), client+fmt.Sprintf("tls_ca_cert_file = %q", certificate)).scrape("", "redis_up 1")
	startExporter(t, Redis(), client).scrape("", "redis_up 0", `redis_exporter_last_scrape_error{err="tls: failed to verify certificate`)
}

func TestMemcachedWorksWithTLS(t *testing.T) {
	t.Parallel()
	certificate, port := writeCertificate(t), strconv.Itoa(testnet.ReservePort(t))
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
