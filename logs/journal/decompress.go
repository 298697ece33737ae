package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/ulikunitz/xz"
)

// The compression flags of a data object.
const (
	objectXZ   = 1 << iota // a stream of xz
	objectLZ4              // its length, 8 bytes, and a block of LZ4
	objectZstd             // a frame of Zstandard
)

// maxLZ4 limits the size of an LZ4 field, which cannot be decompressed in part.
const maxLZ4 = 16 << 20

// A decompressor decompresses fields. It reuses its buffers, so a result is valid until the next
// call.
type decompressor struct {
	zstd *zstd.Decoder
	out  []byte
}

// decompress returns the first limit bytes of the content, and whether there are more.
func (i *decompressor) decompress(flags byte, src []byte, limit int) ([]byte, bool, error) {
	switch flags & (objectXZ | objectLZ4 | objectZstd) {
	case objectXZ:
		return i.decodeXZ(src, limit)
	case objectLZ4:
		return i.decodeLZ4(src, limit)
	case objectZstd:
		return i.decodeZstd(src, limit)
	}
	return nil, false, errors.New("decompress: more than one compression flag is set")
}

// readLimited reads up to limit bytes into the buffer.
func (i *decompressor) readLimited(r io.Reader, limit int) ([]byte, bool, error) {
	b := bytes.NewBuffer(i.out[:0])
	_, err := b.ReadFrom(io.LimitReader(r, int64(limit)+1))
	i.out = b.Bytes()
	if err != nil {
		return nil, false, fmt.Errorf("decompress: %w", err)
	}
	return i.out[:min(limit, len(i.out))], len(i.out) > limit, nil
}

// decodeXZ decompresses a stream. The library allocates as much memory as the stream declares, so
// only streams of the form that journald writes are accepted: see parseXZBlock.
func (i *decompressor) decodeXZ(src []byte, limit int) ([]byte, bool, error) {
	size, dictionary, ok := parseXZBlock(src)
	if !ok || dictionary > maxDictionary {
		return nil, false, errors.New("decompress xz: unsupported stream header")
	}

	r, err := xz.ReaderConfig{SingleStream: true}.NewReader(bytes.NewReader(src))
	if err != nil {
		return nil, false, fmt.Errorf("decompress xz: %w", err)
	}
	return i.readLimited(io.LimitReader(r, int64(min(size, math.MaxInt32))), limit)
}

// maxDictionary bounds the memory of a decompressor in bytes. journald uses 1 MiB.
const maxDictionary = 8 << 20

// parseXZBlock returns the uncompressed size and the dictionary size of the first block. After the
// 12-byte stream header, a block begins with
//
//	| size 1 | flags 1 | compressed size | size of text | filter 0x21 | 1 | dictionary 1 |
//
// where both sizes are varints. The flags 0xc0 mean that both are present, with one filter.
func parseXZBlock(src []byte) (size, dictionary uint64, ok bool) {
	if len(src) < 14 || src[13] != 0xc0 {
		return 0, 0, false
	}

	rest := src[14:]
	for range 2 {
		v, n := binary.Uvarint(rest)
		if n <= 0 {
			return 0, 0, false
		}
		size = v
		rest = rest[n:]
	}

	if len(rest) < 3 {
		return 0, 0, false
	}
	isLZMA2 := rest[0] == 0x21 && rest[1] == 1
	if !isLZMA2 || rest[2] > 40 {
		return 0, 0, false
	}
	bits := uint64(rest[2])
	return size, (2 | bits&1) << (bits/2 + 11), true
}

// decodeZstd decompresses a frame: in one call if its declared size is within limit, and otherwise
// as a stream up to limit.
func (i *decompressor) decodeZstd(src []byte, limit int) ([]byte, bool, error) {
	if i.zstd == nil {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxDictionary), zstd.WithDecoderMaxMemory(maxDictionary))
		if err != nil {
			return nil, false, fmt.Errorf("decompress zstd: %w", err)
		}
		i.zstd = d
	}

	var h zstd.Header
	if h.Decode(src) == nil && h.HasFCS && h.FrameContentSize <= uint64(limit) {
		out, err := i.zstd.DecodeAll(src, i.out[:0])
		if err != nil {
			return nil, false, fmt.Errorf("decompress zstd: %w", err)
		}
		i.out = out
		return out[:min(limit, len(out))], len(out) > limit, nil
	}

	if err := i.zstd.Reset(bytes.NewReader(src)); err != nil {
		return nil, false, fmt.Errorf("decompress zstd: %w", err)
	}
	return i.readLimited(i.zstd, limit)
}

// decodeLZ4 decompresses a length-prefixed block.
func (i *decompressor) decodeLZ4(src []byte, limit int) ([]byte, bool, error) {
	if len(src) < 8 {
		return nil, false, errors.New("decompress lz4: the size prefix is truncated")
	}

	size := binary.LittleEndian.Uint64(src)
	if size > maxLZ4 {
		return nil, false, fmt.Errorf("decompress lz4: the size of %d bytes exceeds the limit", size)
	}

	if uint64(cap(i.out)) < size {
		i.out = make([]byte, size)
	}
	n, err := lz4.UncompressBlock(src[8:], i.out[:size])
	if err != nil {
		return nil, false, fmt.Errorf("decompress lz4: %w", err)
	}
	return i.out[:min(n, limit)], n > limit, nil
}

// close releases the decoders.
func (i *decompressor) close() {
	if i.zstd != nil {
		i.zstd.Close()
		i.zstd = nil
	}
}
