package protofield

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Each calls f for every field of a message, with the number or the bytes that it holds. Unlike All, it accepts
// groups, and describes a malformed field.
func Each(b []byte, f func(field protowire.Number, typ protowire.Type, number uint64, bytes []byte)) error {
	for len(b) > 0 {
		field, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("read tag: %w", protowire.ParseError(n))
		}
		b = b[n:]

		var number uint64
		var bytes []byte
		switch typ {
		case protowire.VarintType:
			number, n = protowire.ConsumeVarint(b)
		case protowire.Fixed64Type:
			number, n = protowire.ConsumeFixed64(b)
		case protowire.BytesType:
			bytes, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(field, typ, b)
		}
		if n < 0 {
			return fmt.Errorf("read field %d: %w", field, protowire.ParseError(n))
		}
		b = b[n:]

		f(field, typ, number, bytes)
	}
	return nil
}
