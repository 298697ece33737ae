package tdsguard

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var twoResults = [2]string{"[7]", "[7]"}

func TestGuardNegotiatesEncryptionLikeDriver(t *testing.T) {
	server, file := newCertificate(t, "db.test")
	trusted := "&certificate=" + url.QueryEscape(file)
	succeeded := 0
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		server.MaxVersion = version
		for offered := range byte(4) {
			for _, encrypt := range []string{"", "encrypt=disable", "encrypt=false", "encrypt=true"} {
				for _, options := range []string{"", trusted, "&trustservercertificate=true", trusted + "&hostnameincertificate=other.test", trusted + "&tlsmin=1.3", trusted + "&packet+size=512"} {
					t.Run(fmt.Sprintf("%x/%d", version, offered), func(t *testing.T) {
						results, _ := compareWithUnguarded(t, "db.test?"+encrypt+options, func() *mock { return &mock{encryption: offered, tls: server, chunkBytes: 300} })
						if results == twoResults {
							succeeded++
						}
					})
				}
			}
		}
	}
	if want := 48 + 56; succeeded != want { // with TLS 1.2 and 1.3
		t.Errorf("%d combinations have connected; want %d", succeeded, want)
	}
}

func TestConnectionsFollowParameters(t *testing.T) {
	server, file := newCertificate(t, "db.test", "replica.test")
	f := func(offered byte, address string, logins []string, wantResult, wantEvent string) {
		t.Helper()
		results, events := compareWithUnguarded(t, address+"&certificate="+url.QueryEscape(file), func() *mock { return &mock{encryption: offered, tls: server, logins: logins} })
		if !strings.Contains(results[0], wantResult) || !strings.Contains(events, wantEvent) {
			t.Errorf("%s: result %q; want %q, and the event %q in:\n%.1000s", address, results[0], wantResult, wantEvent, events)
		}
	}
	f(encryptOff, "db.test?encrypt=false", nil, "[7]", "login tls=true")
	f(encryptOff, "db.test?encrypt=false", nil, "[7]", "query tls=false")
	f(encryptOn, "db.test?encrypt=true", nil, "[7]", "query tls=true")
	f(encryptOff, "db.test?encrypt=true", nil, "server does not support encryption", "prelogin")
	f(encryptNotSupported, "db.test?encrypt=true", nil, "server does not support encryption", "prelogin")
	f(encryptOn, "db.test?encrypt=disable", nil, "unknown authority", "name=db.test")
	f(encryptStrict, "db.test?encrypt=strict", nil, "[7]", `protocols=["tds/8.0"]`)
	f(encryptStrict, "db.test?encrypt=strict&packet+size=512&app+name="+strings.Repeat("a", 300), nil, "[7]", "login tls=true")
	f(encryptStrict, "other.test?encrypt=strict&trustservercertificate=true", nil, "not other.test", "name=other.test")
	f(encryptOn, "db.test/shop?encrypt=true", nil, "[7]", "dial udp db.test:1434\ndial tcp db.test:1500")
	f(encryptOn, "db.test?encrypt=true&protocol=admin", nil, "[7]", "dial tcp db.test:1434")
	rejected := []string{notice("\xaa", "Login failed.") + done(doneError)}
	f(encryptOn, "db.test?encrypt=true", rejected, "login error: Login failed.", "login")
	f(encryptOn, "db.test?encrypt=true&failoverpartner=replica.test", rejected, "[7]", "dial tcp replica.test:1433")
	for offered, encrypt := range map[byte]string{encryptOff: "false", encryptOn: "true", encryptStrict: "strict"} {
		f(offered, "db.test?encrypt="+encrypt, []string{route(`replica.test\shop`)}, "[7]", "name=replica.test")
		f(offered, "db.test?encrypt="+encrypt, []string{route("other.test")}, "not other.test", "dial tcp other.test:1600")
		f(offered, "db.test?hostnameincertificate=db.test&encrypt="+encrypt, []string{route("other.test")}, "[7]", "dial tcp other.test:1600")
	}
}

func TestGuardAppliesWithEveryEncryption(t *testing.T) {
	server, file := newCertificate(t, "db.test", "replica.test")
	for offered, encrypt := range map[byte]string{encryptNotSupported: "disable", encryptOff: "false", encryptOn: "true", encryptStrict: "strict"} {
		m := &mock{encryption: offered, tls: server, logins: []string{route("replica.test")}, responses: []string{"\xee" + le(4, 1<<30) + zeros(4)}}
		results, _ := m.run(t, "db.test?encrypt="+encrypt+"&certificate="+url.QueryEscape(file), true)
		if !strings.Contains(results[0], errTruncated.Error()) || results[1] != "[7]" {
			t.Errorf("encrypt=%s: %q", encrypt, results)
		}
	}
}

func TestInvalidPreloginFailsBeforeLogin(t *testing.T) {
	for _, response := range []string{"\xff", "\x01\x00", "\x01\x00\x06\x00\x00\xff\x02", "\x01\x00\x07\x00\x01\xff\x02", "\x01\xff\xff\x00\x02\xff\x02", "\x01\x00\x00\x00\x01"} {
		results, events := (&mock{prelogin: response}).run(t, plainAddress, true)
		if (!strings.Contains(results[0], "invalid prelogin option") && !strings.Contains(results[0], "negotiation failed")) || strings.Contains(events, "\nlogin") {
			t.Errorf("%q: %q", response, results)
		}
	}
}

func TestTimeoutAppliesToEachRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, file := newCertificate(t, "db.test")
		f := func(offered byte, encrypt string, delay time.Duration, want string) {
			t.Helper()
			results, _ := compareWithUnguarded(t, "db.test?connection+timeout=10&encrypt="+encrypt+"&certificate="+url.QueryEscape(file),
				func() *mock {
					return &mock{encryption: offered, tls: server, chunkBytes: 10, beforePacket: func() { time.Sleep(delay) }}
				})
			if !strings.Contains(results[0], want) {
				t.Errorf("encrypt=%s, delay %s: %q; want %q", encrypt, delay, results[0], want)
			}
		}
		f(encryptOn, "true", 9*time.Second, "[7]")
		f(encryptOn, "true", 11*time.Second, "timeout")
		f(encryptStrict, "strict", 11*time.Second, "[7]")
	})
}

// A second packet of PRELOGIN would start a second negotiation.
func TestRoutingRejectsOversizedInstanceName(t *testing.T) {
	m := respondWith()
	m.logins = []string{route(`replica.test\` + strings.Repeat("a", 5000))}
	if results, _ := m.run(t, plainAddress, true); results != [2]string{"error: instance name does not fit into a packet", "[7]"} {
		t.Errorf("results %q", results)
	}
}
