package tdsguard

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/internal/testkit/fuzztest"
)

func respondWith(responses ...string) *mock {
	return &mock{encryption: encryptNotSupported, responses: responses}
}

func TestGuardKeepsValuesOfEveryType(t *testing.T) {
	for _, d := range listDataTypes() {
		for _, chunkBytes := range []int{7, 4088} {
			results, _ := compareWithUnguarded(t, plainAddress, func() *mock {
				m := respondWith(d.encodeResult())
				m.chunkBytes = chunkBytes
				return m
			})
			if strings.Count(results[0], " <nil> 7]") != 2*len(d.values)+1 || strings.Contains(results[0], "error") || results[1] != "[7]" {
				t.Errorf("type %x: %.300q", d.info, results)
			}
		}
	}
}

func TestGuardKeepsOtherTokens(t *testing.T) {
	for _, token := range listOtherTokens() {
		results, _ := compareWithUnguarded(t, plainAddress, func() *mock {
			m := respondWith(token + intResult)
			m.logins = []string{token + loginAck + done(0)}
			return m
		})
		if results != twoResults {
			t.Errorf("token %x: %q", token, results)
		}
	}
}

func TestGuardKeepsResults(t *testing.T) {
	f := func(response, want string) {
		t.Helper()
		if results, _ := compareWithUnguarded(t, plainAddress, func() *mock { return respondWith(response) }); results != [2]string{want, "[7]"} {
			t.Errorf("results %.200q; want %.200q", results, want)
		}
	}
	rows := columns("\x38") + "\xd1" + le(4, 1)
	f(rows+done(doneMore)+intResult, "[1][7]")
	f(notice("\xaa", "Invalid object name.")+done(doneError), "error: mssql: Invalid object name.")
	f(rows+notice("\xaa", "Divide by zero.")+done(doneError), "[1]error: mssql: Divide by zero.")
	f(intResult+"\x00\xee", "[7]")
	f("\x81\xff\xff"+done(0), "")
	f("\xee"+sized(4, le(4, 1)+"\x01"+le(4, 2)+le(4, 13)+wide("a")), "")
	widest := slices.Repeat([]string{"\xa5" + le(2, 8000)}, 4096) // the limits of SQL Server
	f(columns(widest...)+"\xd2"+strings.Repeat("\xff", 512)+done(0), "["+strings.Repeat("<nil> ", 4095)+"<nil>]")
}

func TestGuardKeepsNTLMLogin(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		m := respondWith(loginAck + done(0))
		m.user, m.logins = domainUser, []string{encodeChallenge(1)}
		if results, _ := m.run(t, plainAddress, guarded); results != twoResults {
			t.Errorf("guarded %t: %q", guarded, results)
		}
	}
}

func TestGuardRejectsInvalidTokens(t *testing.T) {
	f := func(response, want string) {
		t.Helper()
		var results [2]string
		fuzztest.CheckAllocation(t, len(response), func() { results, _ = respondWith(response+done(0)).run(t, plainAddress, true) })
		if !strings.Contains(results[0], want) || results[1] != "[7]" {
			t.Errorf("%.40x: results %.200q; want %q, and then a valid one", response, results, want)
		}
	}
	const large, truncated, oversized = 1 << 28, "longer than its response", "far beyond"
	f("\xee"+le(4, large)+zeros(4), truncated)
	f("\xee"+sized(4, le(4, large)), truncated)
	f("\xee"+zeros(8), truncated)
	f(columns("\x22"+zeros(5))+"\xd1"+pointer+le(4, large), truncated)
	f(columns("\x62"+zeros(4))+"\xd1"+le(4, large)+"\x24\x00", truncated)
	f(columns("\x62"+zeros(4))+"\xd1"+le(4, 1)+"\x24\x00", truncated)
	f(columns("\xf1\x00")+"\xd2\x00"+le(8, large)+zeros(4), oversized)
	f("\xac"+zeros(10)+udt+le(8, large)+zeros(4), oversized)
	f(columns(slices.Repeat([]string{"\xa5\xfe\xff"}, 2000)...), oversized)
	f(columns(slices.Repeat([]string{"\xf0\xff\xff" + zeros(5)}, 2000)...), oversized)
	f(columns(slices.Repeat([]string{"\x1f"}, 1000)...)+strings.Repeat("\xd1", 10000), oversized)
	f(columns("\xf3"), "unknown data type 0xf3")
	f(columns("\x62"+zeros(4))+"\xd1"+sized(4, "\xf1\x00"), "0xf1 in sql_variant")
	f("\xae\x04"+sized(4, "\x01")+"\xff", "column encryption")
	f(envChange("\x04"+text(1, "8")+"\x00"), "invalid packet size")
	f(envChange("\x04"+text(1, "70000")+"\x00"), "invalid packet size")
	f(envChange("\x14\x00\x00\x01"+zeros(6)), "unknown protocol")
	f(envChange("\x63\xee")+le(4, large)+zeros(4), truncated)
	f(columns("\x38")+"\xd1"+le(4, 1)+"\xa4", "[1]error: Invalid TDS stream: unknown token type 0xa4")
}

func TestResponseSizeIsLimited(t *testing.T) {
	packet := string(appendPacket(nil, header{packetType: packetReply}, make([]byte, 32<<10)))
	message, err := readMessage(strings.NewReader(strings.Repeat(packet, 2049)))
	if len(message) != maxMessageBytes || err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("%d bytes, error %v", len(message), err)
	}
}

func TestDriverCannotResumeInsideToken(t *testing.T) {
	// The driver abandons the response at an integer of three bytes.
	start := columns("\x26\x04", "\xa5"+le(2, 8000)) + "\xd1" + sized(1, "abc") + le(2, 1000)
	value := zeros(minPacketBytes-headerBytes-len(start)) + "\xee" + le(4, 1<<28) + zeros(4)
	m := respondWith(start + value + zeros(1000-len(value)) + done(0))
	fuzztest.CheckAllocation(t, 0, func() {
		if results, _ := m.run(t, plainAddress, true); !strings.Contains(results[0]+results[1], "error") {
			t.Errorf("results %q", results)
		}
	})
}

func TestResponseEndsWhereDriverReturns(t *testing.T) {
	f := func(response, want string) {
		t.Helper()
		if got, err := validateTokens([]byte(response)); string(got) != want || err != nil {
			t.Errorf("%x: got %x, %v; want %x", response, got, err, want)
		}
	}
	failure, rollback := notice("\xaa", "No."), envChange("\x0a\x00"+sized(1, le(8, 9)))
	f(done(doneError|doneMore)+intResult, done(doneError))
	f(failure+done(doneMore)+rollback+intResult, failure+rollback+done(0))
	f(done(doneError|doneMore)+done(doneAttention), done(doneError|doneAttention))
	f(done(doneAttention|doneMore)+intResult, done(doneAttention))
	afterColumns := columns("\x38") + failure + done(doneError|doneMore) + intResult
	f(afterColumns, afterColumns)
}

func TestCancellationKeepsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := respondWith("", columns("\x38")+strings.Repeat("\xd1"+le(4, 1), 5000)+done(0))
		db := m.open(t, plainAddress, true)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if got := query(ctx, db, "WAITFOR DELAY '1:00'"); got != "error: context canceled" {
			t.Errorf("the canceled query returns %q", got)
		}
		rows, err := db.QueryContext(t.Context(), "SELECT * FROM large")
		check(t, err)
		check(t, rows.Close())
		if got := query(t.Context(), db, "SELECT 7"); got != "[7]" || len(m.conns) != 1 {
			t.Errorf("the next query returns %q, with %d connections", got, len(m.conns))
		}
		check(t, db.Close())
		m.stop()
	})
}

// The driver would otherwise return from Close while its goroutine still parses the response.
func TestFailedCancellationDrainsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // fails if that goroutine remains
		m := respondWith(columns("\x38") + strings.Repeat("\xd1"+le(4, 1), 5000) + done(0))
		db := m.open(t, plainAddress, true)
		rows, err := db.QueryContext(t.Context(), "SELECT * FROM large")
		check(t, err)
		m.stop()
		if err := rows.Close(); err == nil {
			t.Error("the cancellation has succeeded without a server")
		}
		_ = db.Close()
	})
}

func TestPanicInLoginIsError(t *testing.T) {
	m := respondWith()
	m.logins = []string{"\xed" + sized(2, "challenge")} // the driver has no authenticator
	if results, _ := m.run(t, plainAddress, true); !strings.Contains(results[0], "nil pointer") || results[1] != "[7]" {
		t.Errorf("results %q", results)
	}
}

func TestInvalidPacketsAreRejected(t *testing.T) {
	f := func(stream, wantMessage, wantErr string) {
		t.Helper()
		if message, err := readMessage(strings.NewReader(stream)); string(message) != wantMessage || err == nil || err.Error() != wantErr {
			t.Errorf("%q: got %q, %v; want %q, %s", stream, message, err, wantMessage, wantErr)
		}
	}
	f("HTTP/1.1 400 Bad Request\r\n", "", "unexpected packet type 72")
	f("\x04\x01\x00\x07"+zeros(4), "", "invalid packet size 7")
	f("\x04\x00\x00\x09"+zeros(4)+"a\x04\x01\x00\x0a"+zeros(4)+"b", "a", "unexpected EOF")
}

// The guard would reject the acknowledgement of the feature.
func TestColumnEncryptionIsNotRequested(t *testing.T) {
	_, want := respondWith().run(t, plainAddress, false)
	if _, got := respondWith().run(t, plainAddress+"&columnencryption=true", true); got != want {
		t.Errorf("the server has received\n%.1000s\nwant\n%.1000s", got, want)
	}
}
