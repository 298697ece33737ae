package inflate

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"io"
	"testing"
)

// FuzzDeflate compares raw deflate streams, because gzip's checksums would reject nearly all fuzzed
// input.
func FuzzDeflate(f *testing.F) {
	for _, text := range [][]byte{[]byte("up 1\n"), newPage(20, false), newPage(60, true), make([]byte, 5000)} {
		for level := gzip.HuffmanOnly; level <= gzip.BestCompression; level++ {
			z := compress(text, level)
			f.Add(z[10 : len(z)-8])
		}
	}
	var d Decoder
	f.Fuzz(func(t *testing.T, src []byte) {
		d.bounds = Bounds{Bytes: 1 << 20}
		d.out = nil
		d.w = 0
		d.start = 0
		d.seek(src, 0)
		err := d.inflateStream()
		if errors.Is(err, ErrLimit) {
			return
		}
		rest := bytes.NewReader(src)
		want, wantErr := io.ReadAll(flate.NewReader(rest))
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("error %v; compress/flate has %v", err, wantErr)
		}
		if err != nil {
			return
		}
		if !bytes.Equal(d.out[:d.w], want) {
			t.Errorf("%d bytes that differ from the %d of compress/flate", d.w, len(want))
		}
		if end := len(src) - rest.Len(); d.offset() != end {
			t.Errorf("the stream ends at %d; compress/flate read %d", d.offset(), end)
		}
	})
}

// FuzzGzip compares the results for arbitrary bytes and for their compressed form.
func FuzzGzip(f *testing.F) {
	for level := gzip.HuffmanOnly; level <= gzip.BestCompression; level++ {
		z := compress(newPage(20, false), level)
		f.Add(z)
		f.Add(append(z, compress([]byte("up 1\n"), gzip.NoCompression)...))
	}
	var d Decoder
	f.Fuzz(func(t *testing.T, src []byte) {
		compareWithStdlib(t, &d, src)
		compareWithStdlib(t, &d, compress(src, len(src)%10))
		compareWithStdlib(t, &d, compressFast(src, len(src)%10))
	})
}
