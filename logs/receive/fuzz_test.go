package receive

import (
	"net/http"
	"strings"
	"testing"

	"github.com/golang/snappy"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzRequest(f *testing.F) {
	text := []byte(`{"streams":[{"stream":{"a":"b"},"values":[["1","x",{"k":"v"}]]}]}`)
	f.Add(false, "application/json", "", "tenant", text)
	f.Add(false, "", "gzip", "", compress(f, text, gzipped))
	f.Add(false, "application/json; charset=utf-8", "deflate", "", compress(f, text, zlibbed))
	f.Add(false, "application/json", "snappy", "", snappy.Encode(nil, text))
	f.Add(false, "application/x-protobuf", "", "a|b", snappy.Encode(nil, testVector(f)))
	f.Add(true, "text/plain", "", "", []byte("a\r\n\nb"))
	f.Add(true, "", "deflate", "", compress(f, []byte("a\nb\n"), deflated))
	f.Fuzz(func(t *testing.T, isRaw bool, contentType, encoding, tenant string, body []byte) {
		path := PathPush
		if isRaw {
			path = PathRaw
		}
		r := New(Config{Next: &recorder{}, Labels: map[string]string{"source": "api"}, MaxBytes: 64 << 10, IncomingTime: true})
		fuzztest.CheckCost(t, len(body), func() {
			code, text := post(t, r, path, header("Content-Type", contentType, "Content-Encoding", encoding, "X-Scope-OrgID", tenant), body)
			if code >= http.StatusInternalServerError {
				t.Errorf("got %d %q, so the sender would retry", code, text)
			}
		})
		if n := r.bodies.used.Load(); n != 0 {
			t.Errorf("%d bytes are not released", n)
		}
	})
}

func FuzzLongLabelsArriveInParts(f *testing.F) {
	f.Add(uint32(10), uint16(20_000))
	f.Add(uint32(100_000), uint16(1000))
	f.Add(uint32(1_000_000), uint16(3000))

	f.Fuzz(func(t *testing.T, labelBytes uint32, lines uint16) {
		value := strings.Repeat("x", 1+int(labelBytes)%(maxLabelsBytes-100))
		body := `{"streams":[{"stream":{"a":"` + value + `"},"values":[` + strings.Repeat(`["1","x"],`, int(lines)) + `["1","x"]]}]}`

		missing := int(lines) + 1
		next := sinkFunc(func(list []logs.Entry) {
			missing -= len(list)
			if (len(list)-1)*len(value) > memory.PartBytes {
				t.Errorf("a batch has %d lines with %d bytes of labels", len(list), len(value))
			}
		})

		fuzztest.CheckCost(t, len(body)/64, func() {
			code, _ := post(t, New(Config{Next: next, MaxBytes: 4 << 20}), PathPush, header(), []byte(body))
			isComplete := code == http.StatusNoContent && missing == 0 && int(lines)*len(value) <= 2<<30
			isTooLarge := code == http.StatusRequestEntityTooLarge && (int(lines)+1)*(len(value)+16) > 2<<30
			if !isComplete && !isTooLarge {
				t.Errorf("status %d, and %d lines are missing", code, missing)
			}
		})
	})
}
