package scrapecache

import (
	"compress/gzip"
	"testing"
)

// FuzzGzip compares the results for arbitrary bytes and for their compressed form.
func FuzzGzip(f *testing.F) {
	for level := gzip.HuffmanOnly; level <= gzip.BestCompression; level++ {
		z := compress(newPage(20, false), level)
		f.Add(z)
		f.Add(append(z, compress([]byte("up 1\n"), gzip.NoCompression)...))
	}
	var d GzipDecoder
	f.Fuzz(func(t *testing.T, src []byte) {
		compareWithStdlib(t, &d, src)
		compareWithStdlib(t, &d, compress(src, len(src)%10))
		compareWithStdlib(t, &d, compressFast(src, len(src)%10))
	})
}
