package charset

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"regexp"
)

// joinedBoundary matches a PEM BEGIN or END boundary that is not on a line of its own.
var joinedBoundary = regexp.MustCompile(`([^\n])(-----BEGIN )|(-----END [A-Z0-9 ]+-----)([^\n])`)

// ReadPEM returns the result of PEM for the file at path, or for inline if path is empty.
func ReadPEM(inline, path string) ([]byte, error) {
	if path == "" {
		return PEM([]byte(inline))
	}

	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return PEM(content)
}

// PEM normalises certificates and keys so that encoding/pem reads all of them. It converts DER, and
// separates files that were concatenated without a newline. encoding/pem silently skips malformed
// blocks, so a certificate would otherwise be lost.
func PEM(b []byte) ([]byte, error) {
	if block := fromDER(b); block != nil {
		return pem.EncodeToMemory(block), nil
	}
	if bytes.HasPrefix(b, []byte{0x30, 0x82}) {
		return nil, errors.New("it is binary, perhaps PKCS #12: convert it to PEM, " +
			"for instance with openssl pkcs12 -nodes -in FILE -out FILE.pem")
	}

	b, err := Decode(b)
	if err != nil {
		return nil, err
	}

	b = Lines(b)
	for range 2 { // matches overlap if BEGIN directly follows END
		b = joinedBoundary.ReplaceAll(b, []byte("$1$3\n$2$4"))
	}
	return b, nil
}

// fromDER returns b as a PEM block if it is a DER certificate or key, and nil otherwise.
func fromDER(b []byte) *pem.Block {
	if len(b) == 0 || b[0] != 0x30 { // ASN.1 SEQUENCE
		return nil
	}

	if _, err := x509.ParseCertificate(b); err == nil {
		return &pem.Block{Type: "CERTIFICATE", Bytes: b}
	}
	if _, err := x509.ParsePKCS8PrivateKey(b); err == nil {
		return &pem.Block{Type: "PRIVATE KEY", Bytes: b}
	}
	if _, err := x509.ParsePKCS1PrivateKey(b); err == nil {
		return &pem.Block{Type: "RSA PRIVATE KEY", Bytes: b}
	}
	if _, err := x509.ParseECPrivateKey(b); err == nil {
		return &pem.Block{Type: "EC PRIVATE KEY", Bytes: b}
	}
	return nil
}

// CheckPEM returns an error that suggests a fix unless encoding/pem can read every block of b
// without normalisation by PEM.
func CheckPEM(b []byte) error {
	normalised, err := PEM(b)
	if err != nil {
		return err
	}

	switch n := countBlocks(normalised); {
	case n == 0:
		return errors.New("it has no certificate or key in PEM")
	case countBlocks(b) == n:
		return nil
	case fromDER(b) != nil:
		return errors.New("it is in DER: convert it to PEM, " +
			"for instance with openssl x509 -inform der -in FILE -out FILE.pem")
	}
	return errors.New("not all of it can be read: it must be UTF-8 without a byte-order mark, " +
		"and each -----BEGIN and -----END needs a line of its own")
}

// countBlocks returns the number of blocks that encoding/pem finds in b.
func countBlocks(b []byte) (n int) {
	for {
		block, rest := pem.Decode(b)
		if block == nil {
			return n
		}
		n++
		b = rest
	}
}
