package servers

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"slices"
	"sync"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"go.opentelemetry.io/collector/config/confighttp"
	"google.golang.org/grpc/encoding"

	"github.com/divvy-collector/divvy/base/memory"
)

// A decoder returns the decompressed body and reserves memory for it.
type decoder func(body io.Reader, maxBytes int, reserved *memory.Reservation) (io.Reader, error)

// listDecoders replaces the library's decoders that allocate memory based on the size declared in a
// body.
func (s *Servers) listDecoders(cfg *confighttp.ServerConfig) (options []confighttp.ToServerOption) {
	for name, decode := range map[string]decoder{"zstd": decodeZstd, "snappy": decodeSnappy, "lz4": decodeLZ4} {
		if cfg.CompressionAlgorithms != nil && !slices.Contains(cfg.CompressionAlgorithms, name) {
			continue
		}

		options = append(options, confighttp.WithDecoder(name, func(body io.ReadCloser) (io.ReadCloser, error) {
			b := &decodedBody{reserved: s.Memory().ReserveForRequest()}
			b.reader, b.err = decode(body, int(findMaxBodyBytes(cfg)), &b.reserved)
			return b, nil // the library would respond to every error with 400
		}))
	}
	return options
}

// A decodedBody holds the reservation of its decoder until it is closed.
type decodedBody struct {
	reader   io.Reader
	err      error
	reserved memory.Reservation
}

func (b *decodedBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	return b.reader.Read(p)
}

func (b *decodedBody) Close() error {
	b.reserved.Release()
	return nil
}

// zstdSemaphore bounds the decoders that are in use for HTTP, and so the memory of their windows.
var zstdSemaphore = make(chan struct{}, runtime.GOMAXPROCS(0))

func decodeZstd(body io.Reader, maxBytes int, reserved *memory.Reservation) (io.Reader, error) {
	compressed, err := reserved.ReadAll(body, 0) // a slow sender must not hold the semaphore
	if err != nil {
		return nil, err
	}

	zstdSemaphore <- struct{}{}
	defer func() { <-zstdSemaphore }()

	r, err := limitedZstd.Decompress(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	decoded, err := reserved.ReadAll(http.MaxBytesReader(nil, io.NopCloser(r), int64(maxBytes)), 0)
	return bytes.NewReader(decoded), err
}

// snappyStreamHeader begins the framed format, which older senders also call "snappy".
const snappyStreamHeader = "\xff\x06\x00\x00sNaPpY"

func decodeSnappy(body io.Reader, maxBytes int, reserved *memory.Reservation) (io.Reader, error) {
	compressed, err := reserved.ReadAll(body, 0)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(compressed, []byte(snappyStreamHeader)) {
		return snappy.NewReader(bytes.NewReader(compressed)), nil
	}

	size, err := snappy.DecodedLen(compressed)
	if size > maxBytes {
		err = &http.MaxBytesError{Limit: int64(maxBytes)}
	}
	if err == nil {
		err = reserved.Grow(size)
	}
	if err != nil {
		return nil, err
	}

	decoded, err := snappy.Decode(nil, compressed)
	return bytes.NewReader(decoded), err
}

func decodeLZ4(body io.Reader, _ int, reserved *memory.Reservation) (io.Reader, error) {
	return lz4.NewReader(body), reserved.Grow(2 * int(lz4.Block4Mb)) // one input and one output block
}

// maxZstdWindow is the limit of RFC 9659.
const maxZstdWindow = 8 << 20

var limitedZstd = &zstdCompressor{Compressor: encoding.GetCompressor("zstd")}

// LimitZstdWindow applies maxZstdWindow to gRPC, whose compressors belong to the whole process. Only
// an init function of the program may call it.
func LimitZstdWindow() { encoding.RegisterCompressor(limitedZstd) }

// A zstdCompressor is the library's compressor with a limit on the window of its decoders.
type zstdCompressor struct {
	encoding.Compressor
	decoders sync.Pool
}

func (c *zstdCompressor) Decompress(r io.Reader) (io.Reader, error) {
	d, _ := c.decoders.Get().(*zstd.Decoder)
	if d == nil {
		d, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
	}
	return &zstdReader{d, &c.decoders}, d.Reset(r)
}

// A zstdReader returns its decoder to the pool at the end of the message.
type zstdReader struct {
	decoder *zstd.Decoder
	pool    *sync.Pool
}

func (r *zstdReader) Read(p []byte) (int, error) {
	if r.decoder == nil {
		return 0, io.EOF
	}

	n, err := r.decoder.Read(p)
	if err == io.EOF {
		r.pool.Put(r.decoder)
		r.decoder = nil
	}
	return n, err
}
