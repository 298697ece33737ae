package member

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// maxStored is the size of the largest response that is not compressed. A compressor needs a
// megabyte, and most responses of an idle cluster have a few hundred bytes.
const maxStored = 4 << 10

var (
	gzipWriters = sync.Pool{New: func() any {
		w, err := gzip.NewWriterLevel(nil, gzip.BestSpeed)
		if err != nil {
			panic("BUG: create gzip writer: " + err.Error())
		}
		return w
	}}
	gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}
)

// deflate returns a response in gzip format.
func deflate(b []byte) []byte {
	if len(b) <= maxStored {
		return encodeStored(b)
	}

	var out bytes.Buffer
	w := gzipWriters.Get().(*gzip.Writer)
	w.Reset(&out)
	w.Write(b) // a Buffer never fails
	w.Close()

	w.Reset(nil)
	gzipWriters.Put(w)
	return out.Bytes()
}

// encodeStored returns b in gzip format, as one uncompressed block (RFC 1952, and RFC 1951 3.2.4).
func encodeStored(b []byte) []byte {
	const header = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff" + "\x01" // the last byte starts a final, stored block
	out := append(make([]byte, 0, len(header)+4+len(b)+8), header...)
	out = binary.LittleEndian.AppendUint16(out, uint16(len(b)))
	out = binary.LittleEndian.AppendUint16(out, ^uint16(len(b)))
	out = append(out, b...)
	out = binary.LittleEndian.AppendUint32(out, crc32.ChecksumIEEE(b))
	return binary.LittleEndian.AppendUint32(out, uint32(len(b)))
}

// inflate is the inverse of deflate. It fails for more than limit bytes.
func inflate(b []byte, limit int64) ([]byte, error) {
	r := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(r)

	if err := r.Reset(bytes.NewReader(b)); err != nil {
		return nil, fmt.Errorf("decompress response: %w", err)
	}

	out, err := readAtMost(r, limit)
	if err != nil {
		return nil, fmt.Errorf("decompress response: %w", err)
	}
	return out, nil
}
