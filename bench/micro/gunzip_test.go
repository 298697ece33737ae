package micro

import (
	"bytes"
	"compress/gzip"
	"io"
	"testing"

	kgzip "github.com/klauspost/compress/gzip"

	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// A resetter is a reusable gzip reader.
type resetter interface {
	io.Reader
	Reset(io.Reader) error
}

// newDecodeFunc returns a decoder that reads whole bodies with r.
func newDecodeFunc(r resetter) func(dst, src []byte) ([]byte, error) {
	var in bytes.Reader
	return func(dst, src []byte) ([]byte, error) {
		in.Reset(src)
		if err := r.Reset(&in); err != nil {
			return nil, err
		}
		for n := 0; ; {
			more, err := r.Read(dst[n:])
			n += more
			switch {
			case err == io.EOF:
				return dst[:n], nil
			case err != nil:
				return nil, err
			}
		}
	}
}

// A decoder decompresses a body into dst, which must be at least one byte longer than the text.
type decoder struct {
	name   string
	decode func(dst, src []byte) ([]byte, error)
}

// listDecoders returns the implementations to compare.
func listDecoders() []decoder {
	bounded := new(scrapecache.GzipDecoder)
	return []decoder{
		{"standard", newDecodeFunc(new(gzip.Reader))},
		{"klauspost", newDecodeFunc(new(kgzip.Reader))},
		{"bounded", func(dst, src []byte) ([]byte, error) {
			return bounded.Gzip(dst, src, scrapecache.GzipBounds{Bytes: len(dst)})
		}},
	}
}

// compressGzip compresses text as exporters do.
func compressGzip(tb testing.TB, text []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write(text); err != nil {
		tb.Fatal(err)
	}
	if err := w.Close(); err != nil {
		tb.Fatal(err)
	}
	return b.Bytes()
}

// BenchmarkGunzip decompresses the pages of ten targets.
func BenchmarkGunzip(b *testing.B) {
	const targets = 10
	for _, corpus := range []struct {
		name string
		kube bool
	}{{"application", false}, {"kube", true}} {
		var bodies [][]byte
		size, maxSize := 0, 0
		for _, page := range renderPages(targets, corpus.kube) {
			bodies = append(bodies, compressGzip(b, page))
			size += len(page)
			maxSize = max(maxSize, len(page))
		}
		dst := make([]byte, maxSize+1)
		for _, d := range listDecoders() {
			b.Run(corpus.name+"/"+d.name, func(b *testing.B) {
				b.SetBytes(int64(size))
				measureCPU(b, "sample", targets*perTarget, func() {
					for _, body := range bodies {
						if _, err := d.decode(dst, body); err != nil {
							b.Fatal(err)
						}
					}
				})
			})
		}
	}
}

func TestDecodersAgree(t *testing.T) {
	page := renderPages(1, false)[0]
	for _, d := range listDecoders() {
		got, err := d.decode(make([]byte, len(page)+1), compressGzip(t, page))
		if err != nil || !bytes.Equal(got, page) {
			t.Errorf("%s: %d bytes, %v; want %d", d.name, len(got), err, len(page))
		}
	}
}
