package tdsguard

import "math"

// The data types, with the names of [MS-TDS].
const (
	typeNull            = 0x1f
	typeImage           = 0x22
	typeText            = 0x23
	typeGUID            = 0x24
	typeVarBinary       = 0x25
	typeIntN            = 0x26
	typeVarChar         = 0x27
	typeDateN           = 0x28
	typeTimeN           = 0x29
	typeDateTime2N      = 0x2a
	typeDateTimeOffsetN = 0x2b
	typeBinary          = 0x2d
	typeChar            = 0x2f
	typeInt1            = 0x30
	typeBit             = 0x32
	typeInt2            = 0x34
	typeDecimal         = 0x37
	typeInt4            = 0x38
	typeDateTime4       = 0x3a
	typeFloat4          = 0x3b
	typeMoney           = 0x3c
	typeDateTime        = 0x3d
	typeFloat8          = 0x3e
	typeNumeric         = 0x3f
	typeVariant         = 0x62
	typeNText           = 0x63
	typeBitN            = 0x68
	typeDecimalN        = 0x6a
	typeNumericN        = 0x6c
	typeFloatN          = 0x6d
	typeMoneyN          = 0x6e
	typeDateTimeN       = 0x6f
	typeMoney4          = 0x7a
	typeInt8            = 0x7f
	typeBigVarBinary    = 0xa5
	typeBigVarChar      = 0xa7
	typeBigBinary       = 0xad
	typeBigChar         = 0xaf
	typeNVarChar        = 0xe7
	typeNChar           = 0xef
	typeUDT             = 0xf0
	typeXML             = 0xf1
)

const collationBytes = 5

var fixedBytes = map[uint64]uint8{
	typeNull: 0, typeInt1: 1, typeBit: 1, typeInt2: 2, typeInt4: 4, typeDateTime4: 4, typeFloat4: 4, typeMoney4: 4,
	typeMoney: 8, typeDateTime: 8, typeFloat8: 8, typeInt8: 8,
}

// A columnFormat is the format of a value: one of the following constants, or else its fixed size.
type columnFormat uint8

const (
	byteLength  columnFormat = 0x80 + iota // length:1 data
	shortLength                            // length:2 data; NULL is 0xffff
	longLength                             // length:1 pointer timestamp:8 length:4 data; NULL has no pointer
	chunked                                // total:8 {length:4 data} 0:4, which [MS-TDS] calls PLP
	variant                                // length:4 type:1 length:1 properties data
)

// chargeAllocation accounts for a driver allocation that is not backed by bytes of the response.
func (w *tokenWalker) chargeAllocation(bytes uint64) {
	if bytes > w.budget {
		w.failf("response declares sizes far beyond its own length")
		return
	}
	w.budget -= bytes
}

// readColumns reads:
//
//	count:2 {type name}
func (w *tokenWalker) readColumns() {
	w.columns, w.sawColumns = w.columns[:0], true
	count := w.readUint(2)
	if count == math.MaxUint16 { // no metadata
		return
	}
	for ; count > 0 && w.err == nil; count-- {
		w.columns = append(w.columns, w.readColumnType())
		w.skipText(1)
	}
}

// readColumnType reads:
//
//	userType:4 flags:2 type:1 parameters
func (w *tokenWalker) readColumnType() columnFormat {
	w.skip(6)
	id := w.readUint(1)
	if n, ok := fixedBytes[id]; ok {
		return columnFormat(n)
	}
	switch id {
	case typeDateN:
	case typeTimeN, typeDateTime2N, typeDateTimeOffsetN, typeGUID, typeIntN, typeBitN, typeFloatN, typeMoneyN,
		typeDateTimeN, typeChar, typeVarChar, typeBinary, typeVarBinary:
		w.skip(1) // scale or size
	case typeDecimal, typeNumeric, typeDecimalN, typeNumericN:
		w.skip(3) // size, precision and scale
	case typeBigVarBinary, typeBigBinary, typeBigVarChar, typeBigChar, typeNVarChar, typeNChar:
		size := w.readUint(2)
		if id != typeBigVarBinary && id != typeBigBinary {
			w.skip(collationBytes)
		}
		if size == math.MaxUint16 {
			return chunked
		}
		w.chargeAllocation(size)
		return shortLength
	case typeXML:
		if hasSchema := w.readUint(1) != 0; hasSchema {
			w.skipText(1) // database
			w.skipText(1) // schema
			w.skipText(2) // collection
		}
		return chunked
	case typeUDT:
		w.chargeAllocation(w.readUint(2))
		w.skipText(1) // database
		w.skipText(1) // schema
		w.skipText(1) // type
		w.skipText(2) // assembly
		return chunked
	case typeText, typeNText, typeImage:
		w.skip(4) // size
		if id != typeImage {
			w.skip(collationBytes)
		}
		for range w.readUint(1) {
			w.skipText(2) // a part of the table name
		}
		return longLength
	case typeVariant:
		w.skip(4) // size
		return variant
	default:
		w.failf("unknown data type %#x", id)
	}
	return byteLength
}

// skipRow skips the values whose bit in nulls is not set. A nil bitmap has no set bit.
func (w *tokenWalker) skipRow(nulls []byte) {
	for i := 0; i < len(w.columns) && w.err == nil; i++ {
		if nulls == nil || nulls[i/8]&(1<<(i%8)) == 0 {
			w.skipValue(w.columns[i])
		}
	}
}

func (w *tokenWalker) skipValue(c columnFormat) {
	switch c {
	case byteLength:
		w.skipBinary(1)
	case shortLength:
		if n := w.readUint(2); n != math.MaxUint16 {
			w.skip(n)
		}
	case longLength:
		if pointerBytes := w.readUint(1); pointerBytes != 0 {
			w.skip(pointerBytes + 8)
			if n := w.readUint(4); n != math.MaxUint32 {
				w.skip(n)
			}
		}
	case chunked:
		w.skipChunks()
	case variant:
		w.skipVariant()
	case 0:
		w.chargeAllocation(256) // a value without bytes still has an element in the row and in its copies
	default:
		w.skip(uint64(c))
	}
}

func (w *tokenWalker) skipChunks() {
	const null, unknownTotal = math.MaxUint64, math.MaxUint64 - 1
	total := w.readUint(8)
	if total == null {
		return
	}
	var sum uint64
	for n := w.readUint(4); n != 0; n = w.readUint(4) {
		w.skip(n)
		sum += n
	}
	if total != unknownTotal && total > sum {
		w.chargeAllocation(total - sum)
	}
}

// skipVariant follows the driver, which takes the size of the properties from the type, and
// ignores the length of an integer or a float.
func (w *tokenWalker) skipVariant() {
	length := w.readUint(4)
	if length == 0 {
		return
	}
	id, propertyBytes := w.readUint(1), w.readUint(1)
	switch id {
	case typeBit, typeInt1, typeInt2, typeInt4, typeInt8, typeFloat4, typeFloat8:
		w.skip(uint64(fixedBytes[id]))
		return
	case typeGUID, typeDateTime, typeDateTime4, typeMoney, typeMoney4, typeDateN:
	case typeTimeN, typeDateTime2N, typeDateTimeOffsetN:
		w.skip(1) // scale
	case typeBigVarBinary, typeBigBinary, typeDecimalN, typeNumericN:
		w.skip(2) // size, or precision and scale
	case typeBigVarChar, typeBigChar, typeNVarChar, typeNChar:
		w.skip(collationBytes + 2)
	default:
		w.failf("unknown data type %#x in sql_variant", id)
	}
	w.skip(length - 2 - propertyBytes) // a negative difference wraps around, and fails
}
