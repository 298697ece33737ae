package servers

import (
	"bytes"
	"io"
	"net/http"
	"runtime"
	"testing"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"google.golang.org/grpc/encoding"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/otel"
)

func compressStream(newWriter func(io.Writer) io.WriteCloser) func([]byte) []byte {
	return func(text []byte) []byte {
		var out bytes.Buffer
		w := newWriter(&out)
		w.Write(text)
		w.Close()
		return out.Bytes()
	}
}

var compressZstd = compressStream(func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z })

func TestDecodersStayWithinTheirLimits(t *testing.T) {
	text := bytes.Repeat([]byte("0123456789"), 300_000)
	f := func(name string, decode decoder, body []byte, maxBytes int, live int64, want int) {
		t.Helper()
		account, heap := memorytest.NewAccount(100 << 20)
		heap.SetLive(live)
		b := &decodedBody{reserved: account.ReserveForRequest()}
		b.reader, b.err = decode(bytes.NewReader(body), maxBytes, &b.reserved)
		got, err := io.ReadAll(b)
		if (err == nil && (want != http.StatusOK || !bytes.Equal(got, text))) || (err != nil && ConvertToHTTP(otel.ConvertRequestError(err)) != want) {
			t.Errorf("%s: got %d bytes and %v; want the status %d", name, len(got), err, want)
		}
	}
	block, _ := zstd.NewWriter(nil)
	for name, c := range map[string]struct {
		decode decoder
		body   []byte
	}{
		"zstd stream": {decodeZstd, compressZstd(text)}, "zstd block": {decodeZstd, block.EncodeAll(text, nil)},
		"snappy block": {decodeSnappy, snappy.Encode(nil, text)},
	} {
		f(name, c.decode, c.body, len(text), 0, http.StatusOK)
		f(name, c.decode, c.body, len(text)-1, 0, http.StatusRequestEntityTooLarge)
		f(name, c.decode, c.body, len(text), 79<<20, http.StatusServiceUnavailable)
		f(name, c.decode, c.body[:len(c.body)-5], len(text), 0, http.StatusBadRequest)
	}
	f("snappy stream", decodeSnappy, compressStream(func(w io.Writer) io.WriteCloser { return snappy.NewBufferedWriter(w) })(text), len(text), 0, http.StatusOK)
	compressed := compressStream(func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) })(text)
	f("lz4", decodeLZ4, compressed, len(text), 0, http.StatusOK)
	f("lz4", decodeLZ4, compressed, len(text), 79<<20, http.StatusServiceUnavailable)
}

func TestAnnouncedWindowIsNotAllocated(t *testing.T) {
	const huge = "\x28\xb5\x2f\xfd\x00\x98\x08\x00\x00a\x09\x00\x00a" // two bytes with a window of 512 MiB
	overGRPC := func(message []byte) ([]byte, error) {
		r, err := encoding.GetCompressor("zstd").Decompress(bytes.NewReader(message))
		if err != nil {
			return nil, err
		}
		return io.ReadAll(r)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	if _, err := decodeZstd(bytes.NewReader([]byte(huge)), 20<<20, &new(decodedBody).reserved); err == nil {
		t.Error("HTTP accepts the window")
	}
	if _, err := overGRPC([]byte(huge)); err == nil {
		t.Error("gRPC accepts the window")
	}
	runtime.ReadMemStats(&after)
	if after.TotalAlloc-before.TotalAlloc > 16<<20 {
		t.Errorf("%d bytes were allocated", after.TotalAlloc-before.TotalAlloc)
	}
	for _, text := range [][]byte{bytes.Repeat([]byte("a"), 1<<20), []byte("second")} {
		if got, err := overGRPC(compressZstd(text)); err != nil || !bytes.Equal(got, text) {
			t.Errorf("gRPC: got %d bytes and %v", len(got), err)
		}
	}
}
