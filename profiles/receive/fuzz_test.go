package receive

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

func FuzzRequest(f *testing.F) {
	formats := []struct{ path, contentType, encodingHeader string }{
		{PathIngest, "text/plain", "Content-Encoding"},
		{PathPush, "application/proto", "Content-Encoding"},
		{PathPush, "application/json", "Content-Encoding"},
		{PathPush, "application/grpc", "Grpc-Encoding"},
		{PathPush, "application/grpc-web+proto", "Grpc-Encoding"},
	}
	message, err := proto.Marshal(newPushRequest())
	if err != nil {
		f.Fatal(err)
	}
	text, err := protojson.Marshal(newPushRequest())
	if err != nil {
		f.Fatal(err)
	}
	frame := func(flags byte, b []byte) []byte {
		return append(binary.BigEndian.AppendUint32([]byte{flags}, uint32(len(b))), b...)
	}
	for i, body := range [][]byte{[]byte("a;b 3\n"), message, text} {
		f.Add(uint8(i), false, "name=shop.cpu{zone=a}&from=1&until=11", body)
		f.Add(uint8(i), true, "name=shop", fuzztest.Gzip(body))
	}
	f.Add(uint8(3), false, "", frame(0, message))
	f.Add(uint8(4), true, "", frame(1, fuzztest.Gzip(message)))
	f.Fuzz(func(t *testing.T, selector uint8, isGzip bool, query string, body []byte) {
		format := fuzztest.Pick(formats, selector)
		req := httptest.NewRequest(http.MethodPost, format.path, bytes.NewReader(body))
		req.ProtoMajor, req.URL.RawQuery = 2, query
		req.Header.Set("Content-Type", format.contentType)
		if isGzip {
			req.Header.Set(format.encodingHeader, "gzip")
		}
		next, w := &recorder{}, httptest.NewRecorder()
		fuzztest.CheckCost(t, len(query)+len(body), func() { New(Config{Next: next}).ServeHTTP(w, req) })
		isPartial := bytes.Contains(w.Body.Bytes(), []byte("the valid profiles were accepted"))
		if w.Code != http.StatusOK && isPartial != (len(next.got) > 0) {
			t.Errorf("got %d %q, but %d profiles were forwarded", w.Code, w.Body, len(next.got))
		}
		for _, p := range next.got {
			if name, duplicate := p.Labels.HasDuplicateLabelNames(); duplicate {
				t.Errorf("%s has the label %s twice", p.Labels, name)
			}
		}
	})
}
