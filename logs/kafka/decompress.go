package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/divvy-collector/divvy/base/memory"
)

// maxBatchBytes bounds a decompressed batch of records. The client's own limit is 2 GiB.
const maxBatchBytes = 128 << 20

// A decompressor reserves its buffers in the memory budget. After an error the client fetches the
// batch again.
type decompressor struct {
	account *memory.Account
	zstd    sync.Pool // of *zstd.Decoder
}

func newDecompressor(account *memory.Account) *decompressor { return &decompressor{account: account} }

// Decompress implements kgo.Decompressor.
func (d *decompressor) Decompress(compressed []byte, codec kgo.CompressionCodecType) (batch []byte, err error) {
	var in io.Reader = bytes.NewReader(compressed)
	switch codec {
	case kgo.CodecNone:
		return compressed, nil
	case kgo.CodecSnappy:
		return d.decodeSnappy(compressed)
	case kgo.CodecGzip:
		in, err = gzip.NewReader(in)
	case kgo.CodecLz4:
		in = lz4.NewReader(in)
	case kgo.CodecZstd:
		decoder, ok := d.zstd.Get().(*zstd.Decoder)
		if !ok { // the options are valid, and start no goroutine
			decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxBatchBytes))
		}
		defer d.zstd.Put(decoder)
		err = decoder.Reset(in)
		in = decoder
	default:
		err = fmt.Errorf("unknown compression %d", codec)
	}
	if err != nil {
		return nil, err
	}

	reserved := d.account.ReserveForRequest()
	defer reserved.Release()

	batch, err = reserved.ReadAll(io.LimitReader(in, maxBatchBytes+1), 0)
	if len(batch) > maxBatchBytes {
		return nil, errBatchSize
	}
	return bytes.Clone(batch), err // a fetch may have thousands of small batches
}

var errBatchSize = fmt.Errorf("a batch has more than %d MiB after decompression", maxBatchBytes>>20)

// maxSnappyRatio is the highest possible compression: a copy of 64 bytes takes three.
const maxSnappyRatio = 22

// decodeSnappy decodes one block, or the framed blocks of Java's client.
func (d *decompressor) decodeSnappy(compressed []byte) ([]byte, error) {
	reserved := d.account.ReserveForRequest()
	defer reserved.Release()
	for ratio := 3; ; ratio *= 2 {
		size := min(ratio*len(compressed), maxBatchBytes)
		if err := reserved.Grow(size); err != nil {
			return nil, err
		}
		batch, err := xerial.DecodeCapped(make([]byte, 0, size), compressed)
		if !errors.Is(err, xerial.ErrDstTooSmall) || ratio > maxSnappyRatio {
			return batch, err
		}
	}
}
