package exporter

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/subtle"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gosnmp/gosnmp"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

const (
	snmpEngine   = "\x80\x00\x00\x00\x04e"
	snmpUser     = "reader"
	snmpPassword = "hush-hush"
	snmpSalt     = "saltsalt"
)

// snmpEmptyDigest is the field of a message that Frame replaces with the digest.
var snmpEmptyDigest = "\x04\x0c" + strings.Repeat("\x00", 12)

// encodeSNMPv3 returns a message with one variable, before its encryption and authentication.
// The engine has started once, a second ago.
func encodeSNMPv3(flags gosnmp.SnmpV3MsgFlags, pdu gosnmp.PDUType, oid, value string) string {
	element := func(tag byte, content string) string { return string([]byte{tag}) + prefix8(content) }
	const zero, one = "\x02\x01\x00", "\x02\x01\x01"
	scoped := element(0x30, element(4, snmpEngine)+element(4, "")+element(byte(pdu), zero+zero+zero+element(0x30, element(0x30, element(6, oid)+value))))
	digest, salt := element(4, ""), element(4, "")
	if flags != gosnmp.NoAuthNoPriv {
		digest = snmpEmptyDigest
	}
	if flags == gosnmp.AuthPriv {
		salt, scoped = element(4, snmpSalt), element(4, scoped+strings.Repeat("\x00", -len(scoped)&(des.BlockSize-1)))
	}
	header := element(0x30, one+"\x02\x02\x7f\xff"+element(4, string([]byte{byte(flags)}))+"\x02\x01\x03")
	security := element(4, element(0x30, element(4, snmpEngine)+one+one+element(4, snmpUser)+digest+salt))
	return "\x30\x82" + prefix16("\x02\x01\x03"+header+security+scoped)
}

// protectSNMPv3 encrypts the bytes after the salt and adds the digest, which mutations cannot do.
func protectSNMPv3(keys *gosnmp.UsmSecurityParameters, message []byte) []byte {
	message = bytes.Clone(message)
	if _, rest, _ := bytes.Cut(message, []byte(snmpSalt)); len(rest) > 2 {
		scoped, key := rest[2:], keys.PrivacyKey
		if keys.PrivacyProtocol == gosnmp.DES {
			block, _ := des.NewCipher(key[:8])
			iv := make([]byte, des.BlockSize)
			subtle.XORBytes(iv, key[8:], []byte(snmpSalt))
			scoped = scoped[:len(scoped)&^(des.BlockSize-1)]
			cipher.NewCBCEncrypter(block, iv).CryptBlocks(scoped, scoped)
		} else if keys.PrivacyProtocol == gosnmp.AES {
			block, _ := aes.NewCipher(key[:16])
			iv := []byte("\x00\x00\x00\x01\x00\x00\x00\x01" + snmpSalt)
			for part := range slices.Chunk(scoped, aes.BlockSize) { // the mode CFB
				block.Encrypt(iv, iv)
				subtle.XORBytes(part, part, iv)
				copy(iv, part)
			}
		}
	}
	if i := bytes.Index(message, []byte(snmpEmptyDigest)); i >= 0 {
		mac := hmac.New(sha1.New, keys.SecretKey)
		mac.Write(message)
		copy(message[i+2:], mac.Sum(nil)[:12])
	}
	return message
}

func startScriptedSNMPv3(t testing.TB, level string, flags gosnmp.SnmpV3MsgFlags, privacy gosnmp.SnmpV3PrivProtocol) scriptedExporter {
	keys := &gosnmp.UsmSecurityParameters{
		AuthoritativeEngineID: snmpEngine, AuthenticationProtocol: gosnmp.SHA, AuthenticationPassphrase: snmpPassword,
		PrivacyProtocol: privacy, PrivacyPassphrase: snmpPassword,
	}
	if err := keys.InitSecurityKeys(); err != nil {
		t.Fatal(err)
	}
	const unknownEngine = "\x2b\x06\x01\x06\x03\x0f\x01\x01\x04\x00"
	script := newScript(func(_, response []byte) []byte { return protectSNMPv3(keys, response) },
		snmpUser, encodeSNMPv3(flags, gosnmp.GetResponse, "\x2b\x01\x01\x00", "\x43\x01\x07"),
		"", encodeSNMPv3(gosnmp.NoAuthNoPriv, gosnmp.Report, unknownEngine, "\x41\x01\x01")) // the discovery has no user
	config := fmt.Sprintf(`{auths: {a: {version: 3, security_level: %s, username: %s, auth_protocol: SHA, password: %s, priv_protocol: %s, priv_password: %[3]s}},
modules: {m: {get: [1.3.1.1.0], retries: 0, metrics: [{name: uptime, oid: 1.3.1.1, type: gauge}]}}}`, level, snmpUser, snmpPassword, privacy)
	arguments := fmt.Sprintf(`config = %q; targets = [{name = "t", address = "ADDRESS", module = "m", auth = "a"}]`, config)
	return startScriptedExporter(t, fuzztest.StartDatagramServer(t, script), SNMP(), arguments, "?module=m&auth=a&target=ADDRESS", "uptime 7")
}

func FuzzSNMPv3Response(f *testing.F) {
	fuzzScriptedExporters(f, []scriptedExporter{
		startScriptedSNMPv3(f, "noAuthNoPriv", gosnmp.NoAuthNoPriv, gosnmp.AES),
		startScriptedSNMPv3(f, "authNoPriv", gosnmp.AuthNoPriv, gosnmp.AES),
		startScriptedSNMPv3(f, "authPriv", gosnmp.AuthPriv, gosnmp.AES),
		startScriptedSNMPv3(f, "authPriv", gosnmp.AuthPriv, gosnmp.DES),
	})
}
