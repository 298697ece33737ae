package text

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"regexp"
)

// joinedBoundary matches where something stands before a first line of PEM, or behind a
// last one, that should have a line of its own.
var joinedBoundary = regexp.MustCompile(`([^\n])(-----BEGIN )|(-----END [A-Z0-9 ]+-----)([^\n])`)

// PEM returns certificates and keys in the form that Go's library reads whole: one
// in DER is encoded, and files that were glued together without a newline are taken
// apart. The library skips what it does not understand, so a certificate would be
// missing without a word.
func PEM(b []byte) ([]byte, error) {
	if block := fromDER(b); block != nil {
		return pem.EncodeToMemory(block), nil
	}
	if bytes.HasPrefix(b, []byte{0x30, 0x82}) {
		return nil, errors.New("it is binary, perhaps PKCS #12: convert it to PEM, for instance with openssl pkcs12 -nodes -in FILE -out FILE.pem")
	}
	b, err := Decode(b)
	if err != nil {
		return nil, err
	}
	b = Lines(b)
	for range 2 { // an end and a beginning may share their border
		b = joinedBoundary.ReplaceAll(b, []byte("$1$3\n$2$4"))
	}
	return b, nil
}

// fromDER returns the certificate or the key that b is in DER, or nil.
func fromDER(b []byte) *pem.Block {
	if len(b) == 0 || b[0] != 0x30 { // a sequence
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

// CheckPEM returns an error with the remedy if Go's library does not find all that
// is in a file which PEM would read.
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
		return errors.New("it is in DER: convert it to PEM, for instance with openssl x509 -inform der -in FILE -out FILE.pem")
	}
	return errors.New("not all of it can be read: it must be UTF-8 without a byte-order mark, and each -----BEGIN and -----END needs a line of its own")
}

// countBlocks counts what Go's library finds.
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
