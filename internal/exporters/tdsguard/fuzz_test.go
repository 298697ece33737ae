package tdsguard

import (
	"context"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

// FuzzTokens runs the driver behind the guard. No response may allocate much, and a response that
// the guard accepts unchanged must have the same result without the guard.
func FuzzTokens(f *testing.F) {
	for _, d := range listDataTypes() {
		for _, v := range d.values {
			if len(v) < 100 {
				f.Add(false, []byte(dataType{d.info, []string{v}}.encodeResult()))
			}
		}
	}
	for _, token := range append(listOtherTokens(), route("replica.test"), encodeChallenge(1), encodeChallenge(0x880001), notice("\xaa", "No.")) {
		f.Add(false, []byte(token+intResult))
		f.Add(true, []byte(token+loginAck+done(0)))
	}
	f.Add(false, []byte(columns("\xf1\x00")+"\xd1"+le(8, 600)+sized(4, zeros(600))+zeros(4)+done(0)))
	f.Fuzz(func(t *testing.T, login bool, input []byte) {
		response := string(input)
		if response == "" {
			return // the mock would wait for a cancellation
		}
		var got string
		fuzztest.CheckAllocation(t, len(response), func() { got = queryOnce(t, response, login, true) })
		if tokens, err := validateTokens([]byte(response)); err != nil || string(tokens) != response || login {
			return
		}
		if want := queryOnce(t, response, false, false); got != want {
			t.Errorf("result %.300q; without the guard %.300q", got, want)
		}
		// The driver reports this error only if it has lost the boundaries of the tokens.
		if strings.Contains(got, "Invalid TDS stream: unknown token type") {
			t.Errorf("the driver finds other tokens than the guard: %.300q", got)
		}
	})
}

// queryOnce returns the result of a query, with response for the login or for the query.
func queryOnce(t *testing.T, response string, login, guarded bool) string {
	m := respondWith(response)
	m.chunkBytes = minPacketBytes - headerBytes // the response may lower the packet size
	if login {
		m.user = domainUser
		m.logins = []string{response}
		m.responses = nil
		m.closesAfterLogin = true
	}
	db := m.open(t, plainAddress, guarded)
	defer m.stop()
	defer db.Close()
	return query(context.Background(), db, "SELECT 1")
}

// FuzzConnectionSetup covers the responses that precede the login.
func FuzzConnectionSetup(f *testing.F) {
	f.Add(false, instances, "\x01\x00\x06\x00\x01\xff\x02")
	f.Add(true, "\x05\x06\x00\x01\x9a\x05", "") // a valid response, at which the driver panics
	f.Fuzz(func(t *testing.T, admin bool, browser, prelogin string) {
		address := "db.test/shop"
		if admin {
			address += "?protocol=admin"
		}
		m := &mock{encryption: encryptNotSupported, browser: browser, prelogin: prelogin}
		fuzztest.CheckAllocation(t, len(browser)+len(prelogin), func() { m.run(t, address, true) })
	})
}
