package transport

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

// A frame is
//
//	| 0xCC | length uint16 | payload |     with up to 65,535 bytes of payload
//	| 0xCD | length uint32 | payload |     with any number
//
// big-endian. We write the shorter form, and read either at any length up to
// the reader's limit. A body is any number of frames, and ends between two.
const (
	magicShort = 0xCC
	magicLong  = 0xCD

	shortHeader = 3
	longHeader  = 5
)

var (
	errFrame  = errors.New("malformed frame")                 // not a frame, or longer than the limit
	errMemory = errors.New("too many packets are being read") // reserve has failed
)

// appendFrame appends payload to dst as one frame in its shorter form.
func appendFrame(dst, payload []byte) []byte {
	if len(payload) <= math.MaxUint16 {
		dst = append(dst, magicShort)
		dst = binary.BigEndian.AppendUint16(dst, uint16(len(payload)))
	} else {
		dst = append(dst, magicLong)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(payload)))
	}
	return append(dst, payload...)
}

// A frameReader reads the frames of one body: either whole packets, or one
// stream of bytes.
type frameReader struct {
	r      *bufio.Reader
	max    int    // longest payload, in bytes
	left   int    // bytes of the current frame that Read has not returned yet
	frames uint64 // headers read
	// reserve reports whether n more bytes may be allocated. If it is nil, there is no limit.
	reserve func(n int) bool
}

// newFrameReader returns a reader of r's frames that rejects payloads of more than max bytes.
func newFrameReader(r io.Reader, max int) *frameReader {
	return &frameReader{r: bufio.NewReader(r), max: max}
}

// readHeader reads the header of the next frame and returns the length of its payload. The error is
// io.EOF at the end of the body, io.ErrUnexpectedEOF inside a header, and errFrame for an invalid
// header.
func (f *frameReader) readHeader() (int, error) {
	magic, err := f.r.ReadByte()
	if err != nil {
		return 0, err
	}

	var b [longHeader - 1]byte
	size := b[:shortHeader-1]
	switch magic {
	case magicShort:
	case magicLong:
		size = b[:]
	default:
		return 0, fmt.Errorf("%w: begins with 0x%02x", errFrame, magic)
	}
	if _, err := io.ReadFull(f.r, size); err != nil {
		return 0, noEOF(err)
	}

	n := uint64(binary.BigEndian.Uint16(size))
	if magic == magicLong {
		n = uint64(binary.BigEndian.Uint32(size))
	}
	if n > uint64(f.max) {
		return 0, fmt.Errorf("%w: %d bytes, limit %d", errFrame, n, f.max)
	}

	f.frames++
	return int(n), nil
}

// readPacket reads a whole frame and returns its payload. It holds at most twice the bytes that
// have arrived, or 4 KiB. It fails like readHeader, with io.ErrUnexpectedEOF for a truncated
// payload, or with errMemory.
func (f *frameReader) readPacket() ([]byte, error) {
	n, err := f.readHeader()
	if err != nil {
		return nil, err
	}

	var buf []byte
	for len(buf) < n {
		if len(buf) == cap(buf) {
			size := min(n, max(4096, 2*len(buf)))
			if f.reserve != nil && !f.reserve(size-len(buf)) {
				return nil, errMemory
			}
			buf = append(make([]byte, 0, size), buf...)
		}

		m, err := f.r.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+m]
		if err != nil && len(buf) < n {
			return nil, noEOF(err)
		}
	}
	return buf, nil
}

// Read returns bytes of the payloads as one stream, never across two frames
// in one call.
func (f *frameReader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}

	for f.left == 0 {
		n, err := f.readHeader()
		if err != nil {
			return 0, err
		}
		f.left = n
	}

	n, err := f.r.Read(p[:min(len(p), f.left)])
	f.left -= n
	if err != nil && f.left > 0 {
		err = noEOF(err)
	}
	if n > 0 {
		err = nil // the next call returns a persistent error again
	}
	return n, err
}

// noEOF converts io.EOF to io.ErrUnexpectedEOF, for reads within a frame.
func noEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
