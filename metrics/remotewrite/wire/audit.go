package wire

import (
	"bytes"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
)

// An Audit detects wrongly encoded pieces of blocks, whether the cause is a bug in the encoder or
// compressor, a reference to the wrong label or corrupted memory.
//
//	sample ─┬─► sampleRun, Table, symbols ─► series ─► compress ─► decompress ─┐
//	        └─► shadowEncoder: labels one by one ─────────────────────────── equal?
//
// One in Every pieces is also written by a shadowEncoder, which is as simple as possible and shares
// almost no code with the main encoder. The piece is compressed, decompressed with a different
// library and compared with the shadow encoding. For one series in 64, the Table stores a hash of
// the labels passed to Resolve, which is compared with the labels that the shadowEncoder reads
// back.
//
// A piece that differs is replaced by its shadow encoding before it leaves the block, and so are
// all later pieces, which is slow but safe. A series with wrong labels is omitted. A reference to a
// nonexistent label terminates the process, because later output could not be trusted.
//
// The lock that guards the blocks guards their Audit.
type Audit struct {
	Every int  // one in this many pieces is verified, starting with the first; 0: none
	Plain bool // verification has failed, so only shadow encodings are sent

	pieces int
}

// nextShadow returns a shadowEncoder if the next piece is to be verified, or nil.
func (a *Audit) nextShadow(kind uint8) *shadowEncoder {
	if a == nil || a.Every == 0 {
		return nil
	}

	a.pieces++
	if !a.Plain && a.pieces%a.Every != 1%a.Every {
		return nil
	}
	return &shadowEncoder{kind: kind, series: make([]byte, 0, pieceBytes)}
}

// A Verdict holds the audit results of a block.
type Verdict struct {
	Checked int // pieces that were compared
	Damaged int // pieces that were replaced
	Torn    int // samples of series whose labels differed from the labels passed to Resolve
}

// Plus returns the sum.
func (v Verdict) Plus(w Verdict) Verdict {
	return Verdict{Checked: v.Checked + w.Checked, Damaged: v.Damaged + w.Damaged, Torn: v.Torn + w.Torn}
}

// WatchedBy sets the Audit that verifies b, which must be empty.
func (b *Block) WatchedBy(a *Audit) { b.audit = a }

// startPiece starts a piece, if none is open, and decides whether it is verified.
func (b *Block) startPiece() {
	if !b.pieceOpen {
		b.pieceOpen = true
		b.shadow = b.audit.nextShadow(b.Kind)
	}
}

// verifyPiece compares the piece in b.compressed[at:] with its shadow encoding, and replaces it if they
// differ. It returns the uncompressed length of the piece.
func (b *Block) verifyPiece(at int) (size int) {
	b.Checked++
	b.Torn += b.shadow.omitted.Items()

	if !b.audit.Plain && b.matchesShadow(b.compressed[at:]) {
		return len(b.series)
	}

	if !b.audit.Plain {
		b.Damaged++
		b.audit.Plain = true
	}
	if b.shadow.omitted != (Counts{}) {
		b.Counts = b.Counts.Minus(b.shadow.omitted)
		b.shadow.table.corrupt.Store(true)
	}

	request := b.shadow.encodeRequest(b.sym.newAppendingLookup)
	b.compressed = append(b.compressed[:at], b.compressFallback(request)...)
	return len(request)
}

// matchesShadow reports whether elements decompress to the shadow encoding.
func (b *Block) matchesShadow(elements []byte) bool {
	raw, err := b.decodeElements(elements, len(b.series))
	return err == nil && bytes.Equal(raw, b.shadow.encodeRequest(b.sym.newDecodedLookup))
}

// appendVerifiedSymbols appends the compressed symbols to dst. If any piece of the block was
// verified, it also verifies that they decompress correctly.
func (b *Block) appendVerifiedSymbols(dst []byte) []byte {
	at := len(dst)
	dst = b.appendElements(dst, b.sym.bytes)
	if b.Checked == 0 {
		return dst
	}

	raw, err := b.decodeElements(dst[at:], len(b.sym.bytes))
	if err == nil && bytes.Equal(raw, b.sym.bytes) {
		return dst
	}

	b.Damaged++
	return append(dst[:at], b.compressFallback(b.sym.bytes)...)
}

// decodeElements decompresses snappy elements to size bytes. It uses the library that b does not
// compress with.
func (b *Block) decodeElements(elements []byte, size int) ([]byte, error) {
	block := append(appendVarint(nil, uint64(size)), elements...)
	if b.Kind == KindWrite2 {
		return s2.Decode(nil, block)
	}
	return snappy.Decode(nil, block)
}

// compressFallback compresses raw with the library that b does not use otherwise.
func (b *Block) compressFallback(raw []byte) []byte {
	encode := snappy.Encode
	if b.Kind == KindWrite2 {
		encode = s2.EncodeSnappy
	}
	return encode(nil, raw)[varintLen(uint64(len(raw))):]
}
