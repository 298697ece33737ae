package member

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"
)

func TestResponsesOfAnySizeAreValidGzip(t *testing.T) {
	for _, size := range []int{0, 1, 300, maxStored, maxStored + 1, 1 << 20, maxStored + 2} {
		want := bytes.Repeat([]byte("divvy"), size/5+1)[:size]
		encoded := deflate(want)
		r, err := gzip.NewReader(bytes.NewReader(encoded))
		if err != nil {
			t.Fatalf("%d bytes: %v", size, err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: the standard library reads %d bytes, error %v", size, len(got), err)
		}
		if _, err := inflate(encoded[:len(encoded)-1], maxResponseBytes); err == nil {
			t.Errorf("%d bytes: a truncated response is accepted", size)
		}
		if got, err := inflate(encoded, maxResponseBytes); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes: inflate returns %d bytes, error %v", size, len(got), err)
		}
		if size > maxStored && len(encoded) > size/10 {
			t.Errorf("%d bytes are compressed to %d", size, len(encoded))
		}
	}
}
