package charset

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
)

// PEM finds all certificates and keys, however they were saved. CheckPEM rejects a file that
// encoding/pem would read only in part, and suggests a fix.
func TestPEMPreservesAllBlocks(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	info := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, info, info, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	one := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	f := func(name, file string, want int, reason string) {
		t.Helper()
		normalised, err := PEM([]byte(file))
		if err != nil || countBlocks(normalised) != want {
			t.Errorf("%s: %d blocks, %v; want %d", name, countBlocks(normalised), err, want)
		}
		switch err := CheckPEM([]byte(file)); {
		case reason == "" && err != nil, reason != "" && (err == nil || !strings.Contains(err.Error(), reason)):
			t.Errorf("%s: CheckPEM returned %v; want %q", name, err, reason)
		}
	}
	f("as it is", one+one, 2, "")
	f("CR LF", strings.ReplaceAll(one+one, "\n", "\r\n"), 2, "")
	f("without a last newline", strings.TrimSpace(one), 1, "")
	f("with text before", "subject: a\n"+one, 1, "")
	f("glued", strings.TrimSpace(one)+one, 2, "a line of its own")
	f("byte-order mark", "\xef\xbb\xbf"+one, 1, "byte-order mark")
	f("DER", string(der), 1, "openssl x509 -inform der")
	f("key in DER", string(keyDER), 1, "DER")
	f("nothing", "\n", 0, "no certificate")
	if _, err := PEM(bytes.Repeat([]byte{0x30, 0x82}, 100)); err == nil || !strings.Contains(err.Error(), "pkcs12") {
		t.Errorf("binary: %v", err)
	}
}
