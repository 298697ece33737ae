// Package extract finds values in JSON objects, logfmt and patterns without decoding the line. It
// finds all requested values of an object in one pass over the text, without allocating.
//
//	p := &extract.Paths{}
//	level, user := p.Add("level"), p.Add("user", "name")
//	values := make([]extract.Value, p.Len())
//	ok := p.Find(line, values) // values[level].Text, values[user].Text
//
// Invariant: a text is accepted if encoding/json accepts it as an object, and a value is the one
// that encoding/json would decode. Among duplicate names, the last one wins.
//
// Invariant: this package neither modifies nor retains a text.
package extract

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
)

// Kind is the JSON type of a value.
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

// A Value is a JSON value, as a slice of the text.
type Value struct {
	Kind    Kind
	Escaped bool   // a String that must be decoded with Unescape
	Text    []byte // verbatim; a String excludes its quotes
}

// Paths is a set of field paths to find. The zero value is empty. It is safe for concurrent use
// after the last call of Add.
type Paths struct {
	root  pathNode
	count int
	// Fold matches names case-insensitively, as decoding into a struct does.
	Fold bool
}

// A pathNode holds the keys to find in one object.
type pathNode struct {
	keys    []pathKey
	lengths uint64 // has the bit len(name)%64 of each key
}

// A pathKey is a name in an object.
type pathKey struct {
	name string
	out  int       // index of the value; -1: only nested keys are requested
	sub  *pathNode // the nested keys; may be nil
}

// Len returns how many values Find finds.
func (p *Paths) Len() int { return p.count }

// Add adds a path and returns the index of its value. An existing path keeps its index.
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

// Find stores the values of text in out, which must have room for Len values. If text is not a JSON
// object, it returns false and all values are Missing. null counts as an empty object.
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

	r.skipSpace()
	if !ok || r.pos != len(text) {
		clear(out)
		return false
	}
	return true
}

// A reader scans a JSON text. Its read methods return false at a syntax error, unless noted.
type reader struct {
	text []byte
	pos  int
	out  []Value
	fold bool
}

// maxDepth limits the nesting of objects and arrays, as in encoding/json.
const maxDepth = 10_000

// skipSpace skips white space and returns the next byte, or 0 at the end.
func (r *reader) skipSpace() byte {
	for ; r.pos < len(r.text); r.pos++ {
		if c := r.text[r.pos]; c > ' ' || (c != ' ' && c != '\n' && c != '\t' && c != '\r') {
			return c
		}
	}
	return 0
}

// readObject reads an object and stores the values of the keys in n, which may be nil.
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

// readKeyValue reads the value of k, replacing the results of an earlier duplicate.
func (r *reader) readKeyValue(k *pathKey, depth int) bool {
	k.clearValues(r.out)
	v, ok := r.readValue(k.sub, depth)
	if k.out >= 0 {
		r.out[k.out] = v
	}
	return ok
}

// clearValues resets the values of k and its nested keys in out.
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
		k := &n.keys[i]
		if k.name == string(text) {
			return k
		}
		if fold && bytes.EqualFold([]byte(k.name), text) {
			return k
		}
	}
	return nil
}

// readValue reads a value at the given depth. n holds the keys to find if it is an object.
func (r *reader) readValue(n *pathNode, depth int) (Value, bool) {
	kind := Number
	ok := false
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

// readLiteral reads w, which is true, false or null.
func (r *reader) readLiteral(w string) bool {
	if len(r.text)-r.pos < len(w) || string(r.text[r.pos:r.pos+len(w)]) != w {
		return false
	}
	r.pos += len(w)
	return true
}

func (r *reader) readNumber() bool {
	if r.pos < len(r.text) && r.text[r.pos] == '-' {
		r.pos++
	}

	first := r.pos
	if r.readDigits() == 0 {
		return false
	}
	if r.text[first] == '0' && r.pos > first+1 {
		return false // a leading zero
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

// readEscape reads an escape sequence, starting at its backslash.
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

// The lowest and the highest bit of each byte in a uint64.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// indexSpecial returns the index of the first quote, backslash or control character at or after at,
// or len(text) if there is none. It scans eight bytes at a time.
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
