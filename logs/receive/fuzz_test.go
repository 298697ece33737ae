package receive

import (
	"net/http"
	"testing"

	"github.com/golang/snappy"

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
		fuzztest.CheckAllocation(t, len(body), func() {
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
