package wire

import (
	"fmt"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"
)

// As converts r to the given version, for a receiver that supports only that one. Conversion to 1.0
// drops start timestamps and per-series metadata. Conversion to 2.0 drops exemplars without a
// sample.
func (r Record) As(kind uint8) (Record, error) {
	if r.Kind == kind || r.Kind == KindMetadata1 {
		return r, nil
	}

	list, err := Cut(r.Kind, r.Body)
	if err != nil {
		return r, err
	}

	sym := newPlainSymbols()
	var series []byte
	for _, s := range list {
		series = sym.appendAs(kind, series, s)
	}
	if kind == KindWrite2 {
		series = append(sym.encoded, series...)
	}

	return Record{Kind: kind, Counts: r.Counts, Body: s2.EncodeSnappy(nil, series)}, nil
}

// appendAs appends s encoded as the given kind. For 2.0, its symbols are added to the table.
func (p *plainSymbols) appendAs(kind uint8, out []byte, s Series) []byte {
	switch {
	case kind == KindWrite2 && s.Kind == KindWrite2:
		return p.appendSeries(out, s)
	case kind == KindWrite2:
		return p.appendUpgraded(out, s)
	case s.Kind == KindWrite2:
		return appendDowngraded(out, s)
	}
	return append(out, s.encoded...)
}

// appendUpgraded appends the 1.0 series s encoded as 2.0.
func (p *plainSymbols) appendUpgraded(out []byte, s Series) []byte {
	if c := s.Counts(); c.Samples+c.Histograms == 0 {
		return out
	}

	var refs []byte
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		if num == 1 {
			refs = p.appendPair(refs, value)
		}
	})

	out, at := beginField(out, makeTag(5, wireBytes), 2)
	out = appendMessage(out, 1, refs)
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		switch num {
		case 2:
			out = appendMessage(out, 2, value)
		case 3:
			out = appendMessage(out, 4, symbolizeExemplar(value, p.appendPair))
		case 4:
			out = appendMessage(out, 3, value)
		}
	})
	return endField(out, at, 2)
}

// appendPair appends the references of a Label message.
func (p *plainSymbols) appendPair(refs, label []byte) []byte {
	var pair [2]string
	eachField(appendMessage(nil, 1, label), func(num protowire.Number, v []byte) { pair[(num-1)&1] = string(v) })
	return appendVarint(appendVarint(refs, p.intern(pair[0])), p.intern(pair[1]))
}

// appendDowngraded appends the 2.0 series s encoded as 1.0.
func appendDowngraded(out []byte, s Series) []byte {
	out, at := beginField(out, makeTag(1, wireBytes), 2)
	eachField(s.encoded, func(num protowire.Number, value []byte) {
		switch num {
		case 1:
			out, _ = appendLabels1(out, value, s.strs) // the receiver handles malformed labels
		case 2:
			out = appendMessage(out, 2, removeField(value, 3))
		case 3:
			out = appendMessage(out, 4, removeField(value, 17))
		case 4:
			out = appendMessage(out, 3, downgradeExemplar(value, s.strs))
		}
	})
	return endField(out, at, 2)
}

// parseSymbols returns the strings of encoded symbols.
func parseSymbols(sym []byte) (strs []string, err error) {
	for len(sym) > 0 {
		_, _, head := protowire.ConsumeTag(sym)
		if head < 0 {
			return nil, protowire.ParseError(head)
		}
		s, n := protowire.ConsumeString(sym[head:])
		if n < 0 {
			return nil, protowire.ParseError(n)
		}

		strs = append(strs, s)
		sym = sym[head+n:]
	}
	return strs, nil
}

// appendLabels1 appends a packed list of references as Label messages.
func appendLabels1(out, refs []byte, strs []string) ([]byte, error) {
	var pair [2]string
	for i := 0; len(refs) > 0; i++ {
		ref, n := protowire.ConsumeVarint(refs)
		if n < 0 || ref >= uint64(len(strs)) {
			return out, fmt.Errorf("decode record: symbol %d of %d", ref, len(strs))
		}
		refs = refs[n:]

		pair[i%2] = strs[ref]
		if i%2 == 1 {
			var at int
			out, at = beginField(out, makeTag(1, wireBytes), 1)
			out = appendString(appendString(out, 1, pair[0]), 2, pair[1])
			out = endField(out, at, 1)
		}
	}
	return out, nil
}

// appendMessage appends msg as a field.
func appendMessage(out []byte, field byte, msg []byte) []byte {
	out = appendVarint(append(out, makeTag(field, wireBytes)), uint64(len(msg)))
	return append(out, msg...)
}

// removeField returns msg without one of its fields.
func removeField(msg []byte, field protowire.Number) []byte {
	var out []byte
	for len(msg) > 0 {
		num, _, n := protowire.ConsumeField(msg)
		if n < 0 {
			return out
		}

		if num != field {
			out = append(out, msg[:n]...)
		}
		msg = msg[n:]
	}
	return out
}

// downgradeExemplar converts a 2.0 exemplar to 1.0. Only the labels differ.
func downgradeExemplar(msg []byte, strs []string) []byte {
	var out []byte
	for rest := msg; len(rest) > 0; {
		num, _, n := protowire.ConsumeField(rest)
		if n < 0 {
			break
		}

		if num == 1 {
			_, _, head := protowire.ConsumeTag(rest)
			refs, _ := protowire.ConsumeBytes(rest[head:n])
			out, _ = appendLabels1(out, refs, strs)
		} else {
			out = append(out, rest[:n]...)
		}
		rest = rest[n:]
	}
	return out
}
