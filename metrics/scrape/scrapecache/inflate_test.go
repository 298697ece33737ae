package scrapecache

import (
	"bytes"
	"compress/gzip"
	"errors"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

func TestInflaterLimitsDecompressedSize(t *testing.T) {
	const size = 2 * smallPageBytes
	var body bytes.Buffer
	zw := gzip.NewWriter(&body)
	_, _ = zw.Write(make([]byte, size))
	_ = zw.Close()
	var z inflater
	f := func(limit int64, wantBytes int, wantErr error) {
		t.Helper()
		defer z.release(false)
		got, err := z.decodeBody(&Visit{
			Rules: &Rules{Limits: Limits{BodyBytes: limit}}, Target: &Target{Timeout: time.Hour}, Memory: &Cache{},
			Start: time.Now(), Page: fetch.Page{Body: body.Bytes(), Encoding: fetch.Gzip},
		})
		if len(got) != wantBytes || !errors.Is(err, wantErr) {
			t.Errorf("limit %d: %d bytes, %v; want %d, %v", limit, len(got), err, wantBytes, wantErr)
		}
	}
	f(size, 0, fetch.ErrBodyLimit)
	f(size+1, size, nil)
}
