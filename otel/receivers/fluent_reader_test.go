package receivers

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

type list = []any
type fields = map[string]any

func encodeMessagePack(values ...any) (b []byte) {
	for _, v := range values {
		var err error
		if b, err = msgp.AppendIntf(b, v); err != nil {
			panic(err)
		}
	}
	return b
}

func compress(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	w.Write(b)
	w.Close()
	return out.Bytes()
}

// readFluentMessage returns the first message of b as text, under a memory limit of 20 MiB.
func readFluentMessage(b []byte) (string, error) {
	account, _ := memorytest.NewAccount(20 << 20)
	reserved := account.ReserveForRequest()
	m, err := newFluentReader(bytes.NewReader(b)).readMessage(&reserved)
	if err != nil {
		return "", err
	}
	if m.logs.LogRecordCount() == 0 {
		return "", m.invalid.Cause
	}
	text := m.chunk
	for _, r := range m.logs.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().All() {
		text += fmt.Sprintf("|%d %s %v", r.Timestamp(), r.Body().AsString(), r.Attributes().AsRaw())
	}
	return text, nil
}

func TestAllFluentModesGiveTheSameRecords(t *testing.T) {
	f := func(message list, want string) {
		t.Helper()
		if got, err := readFluentMessage(encodeMessagePack(message)); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	eventTime := &msgp.RawExtension{Type: 0, Data: []byte{0, 0, 0, 2, 0, 0, 0, 5}}
	first, second := list{1, fields{"log": "a"}}, list{eventTime, fields{"message": []byte("b"), "n": 1}}
	const both = "|1000000000 a map[fluent.tag:t]|2000000005 b map[fluent.tag:t n:1]"
	f(list{"t", list{first, second}}, both)
	f(list{"t", list{first, second}, fields{"chunk": "id"}}, "id"+both)
	f(list{"t", encodeMessagePack(first, second)}, both)
	f(list{"t", string(encodeMessagePack(first, second)), nil}, both)
	f(list{"t", append(compress(encodeMessagePack(first)), compress(encodeMessagePack(second))...), fields{"compressed": "gzip"}}, both)
	f(list{"t", list{list{list{1, fields{"m": 1}}, first[1]}, second}}, both)
	f(list{"t", 1, fields{"log": "a"}, fields{"chunk": "id"}}, "id|1000000000 a map[fluent.tag:t]")
	f(list{"t", 0, fields{"v": list{true, nil, -1, uint64(math.MaxUint64), float32(0.5), fields{"k": eventTime}}}},
		"|0  map[fluent.tag:t v:[true <nil> -1 18446744073709551615 0.5 map[k:1970-01-01T00:00:02.000000005Z]]]")
}

func TestOddFluentRecordsKeepAllFields(t *testing.T) {
	f := func(time any, pairs list, want string) {
		t.Helper()
		message := msgp.AppendMapHeader(append([]byte("\x93\xa1t"), encodeMessagePack(time)...), uint32(len(pairs)/2))
		if got, err := readFluentMessage(append(message, encodeMessagePack(pairs...)...)); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
	f(1.25, list{"log", "a", "message", "b"}, "|1250000000 b map[fluent.tag:t log:a]")
	f(nil, list{"message", "b", "log", "a"}, "|0 b map[fluent.tag:t log:a]")
	f(0, list{200, 1, true, 2, list{1, 2}, 3}, "|0  map[200:1 [1,2]:3 fluent.tag:t true:2]")
	f(0, list{200, 1, "200", 2, "fluent.tag", "own"}, "|0  map[200:2 exported_200:1 exported_fluent.tag:own fluent.tag:t]")
}

func TestOddFluentMessagesKeepTheConnection(t *testing.T) {
	account, _ := memorytest.NewAccount(20 << 20)
	reserved := account.ReserveForRequest()
	truncated := append(encodeMessagePack(list{1, fields{}}), "\x92\x01"...)
	in := newFluentReader(bytes.NewReader(encodeMessagePack(nil, list{"t", 1, "text", fields{"chunk": "id"}}, list{"t", truncated})))

	for _, want := range []string{`0 0 ""`, `0 1 "id"`, `1 1 ""`} {
		m, err := in.readMessage(&reserved)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%d %d %q", m.logs.LogRecordCount(), m.invalid.Items, m.chunk); got != want {
			t.Errorf("valid and invalid records, and the chunk: got %s; want %s", got, want)
		}
	}
}

func TestAnnouncedFluentSizesAndBombsAreRejected(t *testing.T) {
	f := func(message, want string) {
		t.Helper()
		if _, err := readFluentMessage([]byte(message)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v; want %q", message, err, want)
		}
	}
	f("\x92\xa1t\xdd\xff\xff\xff\xff", "more than 256 MiB")
	f("\x93\xa1t\x01\x81\xa1a\xdd\xff\xff\xff\xff", "more than 256 MiB")
	f("\x92\xa1t\xdb\xff\xff\xff\xff"+strings.Repeat("x", 11<<20), "memory")
	f("\x93\xa1t\x01\x81\xa1a"+strings.Repeat("\x91", 100_000)+"\x01", "nested")
	f(string(encodeMessagePack(list{"t", []byte("\x92\x01\x81\xa1a\xdd\xff\xff\xff\xff")})), "too few bytes")
	f(string(encodeMessagePack(list{"t", compress(make([]byte, 11<<20)), fields{"compressed": "gzip"}})), "memory")
	f(string(encodeMessagePack(list{"t", bytes.Repeat([]byte("\x92\x01\x80"), 100_000)})), "memory")
	f("\x91\xa1t", "decode a message")
}

func FuzzFluentMessage(f *testing.F) {
	f.Add([]byte("\x92\xa1t\xdd\xff\xff\xff\xff"))
	f.Add(encodeMessagePack(list{"t", list{list{1, fields{"log": list{1.5, fields{"a": nil}}}}}, fields{"chunk": "id"}}))
	f.Add(encodeMessagePack(list{"t", compress(encodeMessagePack(list{1, fields{}})), fields{"compressed": "gzip"}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, err := readFluentMessage(b); err != nil && text != "" {
			t.Errorf("%q comes with the error %v", text, err)
		}
	})
}
