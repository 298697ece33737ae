package wire

import "google.golang.org/protobuf/encoding/protowire"

// plainSymbols is the symbol table of a 2.0 request that is assembled from parts of other requests.
type plainSymbols struct {
	encoded []byte // field 4 of the request, once per symbol
	numbers map[string]uint64
}

// newPlainSymbols returns a table with the empty string, which has to be the first.
func newPlainSymbols() *plainSymbols {
	s := &plainSymbols{numbers: map[string]uint64{}}
	s.intern("")
	return s
}

// intern returns the number of a string.
func (p *plainSymbols) intern(str string) uint64 {
	n, known := p.numbers[str]
	if !known {
		n = uint64(len(p.numbers))
		p.numbers[str] = n
		p.encoded = appendMessage(p.encoded, 4, []byte(str))
	}
	return n
}

// appendSeries appends the 2.0 series s with references into this table.
func (p *plainSymbols) appendSeries(out []byte, s Series) []byte {
	out, at := beginField(out, makeTag(5, wireBytes), 2)
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		switch num {
		case 1:
			out = appendMessage(out, 1, p.remapRefs(value, s.strs))
		case 4:
			out = appendMessage(out, 4, p.remapMessage(value, s.strs, 1, 0))
		case 5:
			out = appendMessage(out, 5, p.remapMessage(value, s.strs, 0, 3, 4))
		default:
			out = appendMessage(out, byte(num), value)
		}
	})
	return endField(out, at, 2)
}

// remapRefs translates packed references into strs to references into this table.
func (p *plainSymbols) remapRefs(refs []byte, strs []string) (out []byte) {
	for len(refs) > 0 {
		ref, n := protowire.ConsumeVarint(refs)
		if n < 0 {
			break
		}

		str := ""
		if ref < uint64(len(strs)) {
			str = strs[ref]
		}
		out = appendVarint(out, p.intern(str))
		refs = refs[n:]
	}
	return out
}

// remapMessage returns msg with its references translated. The field packed holds a list of
// references, and the fields in single hold one each.
func (p *plainSymbols) remapMessage(msg []byte, strs []string, packed protowire.Number, single ...protowire.Number) (out []byte) {
	for len(msg) > 0 {
		num, _, n := protowire.ConsumeField(msg)
		if n < 0 {
			break
		}

		_, _, head := protowire.ConsumeTag(msg)
		switch {
		case num == packed:
			refs, _ := protowire.ConsumeBytes(msg[head:n])
			out = appendMessage(out, byte(num), p.remapRefs(refs, strs))
		case num == single[0] || num == single[len(single)-1]:
			out = append(append(out, makeTag(byte(num), wireVarint)), p.remapRefs(msg[head:n], strs)...)
		default:
			out = append(out, msg[:n]...)
		}
		msg = msg[n:]
	}
	return out
}
