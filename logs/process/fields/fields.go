// Package fields finds values in JSON objects without decoding them: all that are asked
// for in one pass over the text, which takes no memory.
//
//	p := &fields.Paths{}
//	level, user := p.Add("level"), p.Add("user", "name")
//	values := make([]fields.Value, p.Len())
//	ok := p.Find(line, values) // values[level].Text, values[user].Text
//
// Invariant: a text is accepted if encoding/json accepts it as an object, and a value is
// the one that encoding/json would decode: of equal names the last one counts.
// Invariant: this package does not change a text, and keeps none.
package fields

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
)

// Kind is what a value is.
type Kind uint8

// Kinds of values.
const (
	Missing Kind = iota
	Null
	String
	Number
	Bool
	Object
	Array
)

// A Value is a piece of the text.
type Value struct {
	Kind    Kind
	Escaped bool   // a String that has to be read by Unescape
	Text    []byte // as it stands; of a String what is between the quotes
}

// Paths are names to look for, each in the object that the name before it leads to. The
// zero Paths looks for nothing. It is used by any number of goroutines once nothing is
// added any more.
type Paths struct {
	root  pathNode
	count int
	// Fold finds names in any case, as decoding into a struct does.
	Fold bool
}

// A pathNode is what is looked for in one object.
type pathNode struct {
	keys    []pathKey
	lengths uint64 // has the bit len(name)%64 of each key
}

// A pathKey is a name in an object.
type pathKey struct {
	name string
	out  int       // number of the value; -1: only what is inside is wanted
	sub  *pathNode // what is wanted inside; nil: nothing
}

// Len returns how many values Find finds.
func (p *Paths) Len() int { return p.count }

// Add asks for the value at a path and returns its number. A path that is there already
// keeps its number.
func (p *Paths) Add(path ...string) int {
	n := &p.root
	for i, name := range path {
		at := slices.IndexFunc(n.keys, func(k pathKey) bool { return k.name == name })
		if at < 0 {
			at = len(n.keys)
			n.keys = append(n.keys, pathKey{name: name, out: -1})
			n.lengths |= 1 << (len(name) % 64)
		}
		k := &n.keys[at]
		if i == len(path)-1 {
			if k.out < 0 {
				k.out = p.count
				p.count++
			}
			return k.out
		}
		if k.sub == nil {
			k.sub = &pathNode{}
		}
		n = k.sub
	}
	panic("BUG: a path without a name")
}

// Find sets out, which has room for Len values, to what is in text. It returns false, and
// all values are Missing, if text is not a JSON object. null is an object without fields.
func (p *Paths) Find(text []byte, out []Value) bool {
	clear(out)
	r := reader{text: text, out: out, fold: p.Fold}
	ok := false
	switch r.skipSpace() {
	case '{':
		ok = r.readObject(&p.root, 1)
	case 'n':
		ok = r.readLiteral("null")
	}
	if r.skipSpace(); !ok || r.pos != len(text) {
		clear(out)
		return false
	}
	return true
}

// A reader goes through a text.
type reader struct {
	text []byte
	pos  int
	out  []Value
	fold bool
}

// maxDepth is how deep objects and lists may be nested: what encoding/json allows.
const maxDepth = 10_000

// skipSpace skips blanks and returns the byte that follows; 0 at the end.
func (r *reader) skipSpace() byte {
	for ; r.pos < len(r.text); r.pos++ {
		if c := r.text[r.pos]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// readObject reads an object, of which n is wanted; nil: nothing.
func (r *reader) readObject(n *pathNode, depth int) bool {
	if depth > maxDepth {
		return false
	}
	r.pos++
	if r.skipSpace() == '}' {
		r.pos++
		return true
	}
	for r.skipSpace() == '"' {
		if r.readCompactMembers(n) {
			return true
		}
		name, ok := r.readString()
		if !ok || r.skipSpace() != ':' {
			return false
		}
		r.pos++
		if k := n.findKey(name, r.fold); k == nil {
			_, ok = r.readValue(nil, depth)
		} else {
			ok = r.readKeyValue(k, depth)
		}
		if !ok {
			return false
		}
		switch c := r.skipSpace(); c {
		case ',', '}':
			r.pos++
			if c == '}' {
				return true
			}
			r.skipSpace()
		default:
			return false
		}
	}
	return false
}

// readKeyValue reads the value of k. What an equal name before it has given is forgotten.
func (r *reader) readKeyValue(k *pathKey, depth int) bool {
	k.clearValues(r.out)
	v, ok := r.readValue(k.sub, depth)
	if k.out >= 0 {
		r.out[k.out] = v
	}
	return ok
}

// clearValues takes what k and the names inside it have given out of out.
func (k *pathKey) clearValues(out []Value) {
	if k.out >= 0 {
		out[k.out] = Value{}
	}
	if k.sub != nil {
		for i := range k.sub.keys {
			k.sub.keys[i].clearValues(out)
		}
	}
}

// findKey returns the key with a name, or nil.
func (n *pathNode) findKey(name Value, fold bool) *pathKey {
	if n == nil || len(n.keys) == 0 {
		return nil
	}
	text := name.Text
	if name.Escaped {
		text = Unescape(nil, text)
	}
	for i := range n.keys {
		if k := &n.keys[i]; k.name == string(text) || fold && bytes.EqualFold([]byte(k.name), text) {
			return k
		}
	}
	return nil
}

// readValue reads any value, which stands in a depth; n is what is wanted if it is an object.
func (r *reader) readValue(n *pathNode, depth int) (Value, bool) {
	kind, ok := Number, false
	c := r.skipSpace()
	begin := r.pos
	switch c {
	case '"':
		return r.readString()
	case '{':
		kind, ok = Object, r.readObject(n, depth+1)
	case '[':
		kind, ok = Array, r.readArray(depth+1)
	case 't':
		kind, ok = Bool, r.readLiteral("true")
	case 'f':
		kind, ok = Bool, r.readLiteral("false")
	case 'n':
		kind, ok = Null, r.readLiteral("null")
	default:
		ok = r.readNumber()
	}
	return Value{Kind: kind, Text: r.text[begin:r.pos]}, ok
}

// readArray reads a list.
func (r *reader) readArray(depth int) bool {
	if depth > maxDepth {
		return false
	}
	r.pos++
	if r.skipSpace() == ']' {
		r.pos++
		return true
	}
	for {
		if _, ok := r.readValue(nil, depth); !ok {
			return false
		}
		switch c := r.skipSpace(); c {
		case ',', ']':
			r.pos++
			if c == ']' {
				return true
			}
		default:
			return false
		}
	}
}

// readLiteral reads a word that stands for itself.
func (r *reader) readLiteral(w string) bool {
	if len(r.text)-r.pos < len(w) || string(r.text[r.pos:r.pos+len(w)]) != w {
		return false
	}
	r.pos += len(w)
	return true
}

// readNumber reads a number.
func (r *reader) readNumber() bool {
	if r.pos < len(r.text) && r.text[r.pos] == '-' {
		r.pos++
	}
	if first := r.pos; r.readDigits() == 0 || r.text[first] == '0' && r.pos > first+1 {
		return false
	}
	if r.pos < len(r.text) && r.text[r.pos] == '.' {
		r.pos++
		if r.readDigits() == 0 {
			return false
		}
	}
	if r.pos < len(r.text) && r.text[r.pos]|0x20 == 'e' {
		r.pos++
		if r.pos < len(r.text) && (r.text[r.pos] == '+' || r.text[r.pos] == '-') {
			r.pos++
		}
		return r.readDigits() > 0
	}
	return true
}

// readDigits reads digits and returns how many there are.
func (r *reader) readDigits() int {
	begin := r.pos
	r.pos = skipDigits(r.text, begin)
	return r.pos - begin
}

// readString reads a string.
func (r *reader) readString() (Value, bool) {
	r.pos++
	v := Value{Kind: String}
	for begin := r.pos; ; {
		r.pos = indexSpecial(r.text, r.pos)
		if r.pos == len(r.text) {
			return v, false
		}
		switch r.text[r.pos] {
		case '"':
			v.Text = r.text[begin:r.pos]
			r.pos++
			return v, true
		case '\\':
			v.Escaped = true
			if !r.readEscape() {
				return v, false
			}
		default:
			return v, false // a control character
		}
	}
}

// readEscape reads what a backslash begins.
func (r *reader) readEscape() bool {
	if r.pos+1 >= len(r.text) {
		return false
	}
	r.pos += 2
	switch r.text[r.pos-1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return true
	case 'u':
		_, ok := parseHex4(r.text[r.pos:])
		r.pos = min(r.pos+4, len(r.text))
		return ok
	}
	return false
}

// Bytes of a word of eight.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// indexSpecial returns where text has its first quote, backslash or control character from at
// on; its length if there is none. It looks at eight bytes at a time.
func indexSpecial(text []byte, at int) int {
	for ; at+8 <= len(text); at += 8 {
		if hit := markSpecial(binary.LittleEndian.Uint64(text[at:])); hit != 0 {
			return at + bits.TrailingZeros64(hit)/8
		}
	}
	for ; at < len(text); at++ {
		if c := text[at]; c == '"' || c == '\\' || c < ' ' {
			break
		}
	}
	return at
}
