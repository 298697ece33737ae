package otlpclient

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // applies unless RegisterGzip is called
)

// RegisterGzip replaces the gzip of gRPC by a faster one in the whole process, also for receivers.
// Only an init function of the program may call it.
func RegisterGzip() { encoding.RegisterCompressor(fastGzip{}) }

type fastGzip struct{}

var writers, readers sync.Pool // of *pooledWriter and *gzip.Reader

// Name returns the name in the protocol.
func (fastGzip) Name() string { return "gzip" }

// Compress returns a writer that compresses to w. It never fails.
func (fastGzip) Compress(w io.Writer) (io.WriteCloser, error) {
	z, ok := writers.Get().(*pooledWriter)
	if !ok {
		z = &pooledWriter{out: bufio.NewWriterSize(nil, 16<<10)}
		z.Writer, _ = gzip.NewWriterLevel(nil, gzipLevel) // the level is valid
	}

	z.out.Reset(w)
	z.Reset(z.out)
	return z, nil
}

// gzipLevel takes 30 % less time than the default, for 5 to 7 % more bytes.
const gzipLevel = 3

// A pooledWriter buffers its output, because gRPC allocates memory for each small write.
type pooledWriter struct {
	*gzip.Writer
	out *bufio.Writer
}

// Close flushes the output and returns w to the pool.
func (w *pooledWriter) Close() error {
	defer writers.Put(w)
	defer w.out.Reset(nil)
	return errors.Join(w.Writer.Close(), w.out.Flush())
}

// Decompress returns a reader that decompresses r.
func (fastGzip) Decompress(r io.Reader) (io.Reader, error) {
	z, ok := readers.Get().(*gzip.Reader)
	if !ok {
		z = new(gzip.Reader)
	}
	if err := z.Reset(r); err != nil {
		return nil, err
	}
	return &pooledReader{z}, nil
}

type pooledReader struct{ z *gzip.Reader } // nil after EOF

// Read returns the decompressor to the pool at EOF.
func (r *pooledReader) Read(p []byte) (int, error) {
	if r.z == nil {
		return 0, io.EOF
	}

	n, err := r.z.Read(p)
	if err == io.EOF {
		readers.Put(r.z)
		r.z = nil
	}
	return n, err
}

// compressBody compresses body with gzip.
func compressBody(body []byte) []byte {
	out := bytes.NewBuffer(make([]byte, 0, len(body)/4)) // writes to a Buffer cannot fail
	w, _ := fastGzip{}.Compress(out)
	_, _ = w.Write(body)
	_ = w.Close()
	return out.Bytes()
}
