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
	root  node
	count int
	// Fold finds names in any case, as decoding into a struct does.
	Fold bool
}

// A node is what is looked for in one object.
type node struct {
	keys    []key
	lengths uint64 // has the bit len(name)%64 of each key
}

// A key is a name in an object.
type key struct {
	name string
	out  int   // number of the value; -1: only what is inside is wanted
	sub  *node // what is wanted inside; nil: nothing
}

// Len returns how many values Find finds.
func (p *Paths) Len() int { return p.count }

// Add asks for the value at a path and returns its number. A path that is there already
// keeps its number.
func (p *Paths) Add(path ...string) int {
	n := &p.root
	for i, name := range path {
		at := slices.IndexFunc(n.keys, func(k key) bool { return k.name == name })
		if at < 0 {
			at = len(n.keys)
			n.keys = append(n.keys, key{name: name, out: -1})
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
			k.sub = &node{}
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
	switch r.next() {
	case '{':
		ok = r.object(&p.root, 1)
	case 'n':
		ok = r.word("null")
	}
	if r.next(); !ok || r.at != len(text) {
		clear(out)
		return false
	}
	return true
}

// A reader goes through a text.
type reader struct {
	text []byte
	at   int
	out  []Value
	fold bool
}

// maxDepth is how deep objects and lists may be nested: what encoding/json allows.
const maxDepth = 10_000

// next skips blanks and returns the byte that follows; 0 at the end.
func (r *reader) next() byte {
	for ; r.at < len(r.text); r.at++ {
		if c := r.text[r.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// object reads an object, of which n is wanted; nil: nothing.
func (r *reader) object(n *node, depth int) bool {
	if depth > maxDepth {
		return false
	}
	r.at++
	if r.next() == '}' {
		r.at++
		return true
	}
	for r.next() == '"' {
		if r.readCompactMembers(n) {
			return true
		}
		name, ok := r.str()
		if !ok || r.next() != ':' {
			return false
		}
		r.at++
		if k := n.find(name, r.fold); k == nil {
			_, ok = r.value(nil, depth)
		} else {
			ok = r.take(k, depth)
		}
		if !ok {
			return false
		}
		switch c := r.next(); c {
		case ',', '}':
			r.at++
			if c == '}' {
				return true
			}
			r.next()
		default:
			return false
		}
	}
	return false
}

// take reads the value of k. What an equal name before it has given is forgotten.
func (r *reader) take(k *key, depth int) bool {
	k.forget(r.out)
	v, ok := r.value(k.sub, depth)
	if k.out >= 0 {
		r.out[k.out] = v
	}
	return ok
}

// forget takes what k and the names inside it have given out of out.
func (k *key) forget(out []Value) {
	if k.out >= 0 {
		out[k.out] = Value{}
	}
	if k.sub != nil {
		for i := range k.sub.keys {
			k.sub.keys[i].forget(out)
		}
	}
}

// find returns the key with a name, or nil.
func (n *node) find(name Value, fold bool) *key {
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

// value reads any value, which stands in a depth; n is what is wanted if it is an object.
func (r *reader) value(n *node, depth int) (Value, bool) {
	kind, ok := Number, false
	c := r.next()
	begin := r.at
	switch c {
	case '"':
		return r.str()
	case '{':
		kind, ok = Object, r.object(n, depth+1)
	case '[':
		kind, ok = Array, r.list(depth+1)
	case 't':
		kind, ok = Bool, r.word("true")
	case 'f':
		kind, ok = Bool, r.word("false")
	case 'n':
		kind, ok = Null, r.word("null")
	default:
		ok = r.number()
	}
	return Value{Kind: kind, Text: r.text[begin:r.at]}, ok
}

// list reads a list.
func (r *reader) list(depth int) bool {
	if depth > maxDepth {
		return false
	}
	r.at++
	if r.next() == ']' {
		r.at++
		return true
	}
	for {
		if _, ok := r.value(nil, depth); !ok {
			return false
		}
		switch c := r.next(); c {
		case ',', ']':
			r.at++
			if c == ']' {
				return true
			}
		default:
			return false
		}
	}
}

// word reads a word that stands for itself.
func (r *reader) word(w string) bool {
	if len(r.text)-r.at < len(w) || string(r.text[r.at:r.at+len(w)]) != w {
		return false
	}
	r.at += len(w)
	return true
}

// number reads a number.
func (r *reader) number() bool {
	if r.at < len(r.text) && r.text[r.at] == '-' {
		r.at++
	}
	if first := r.at; r.digits() == 0 || r.text[first] == '0' && r.at > first+1 {
		return false
	}
	if r.at < len(r.text) && r.text[r.at] == '.' {
		r.at++
		if r.digits() == 0 {
			return false
		}
	}
	if r.at < len(r.text) && r.text[r.at]|0x20 == 'e' {
		r.at++
		if r.at < len(r.text) && (r.text[r.at] == '+' || r.text[r.at] == '-') {
			r.at++
		}
		return r.digits() > 0
	}
	return true
}

// digits reads digits and returns how many there are.
func (r *reader) digits() int {
	begin := r.at
	r.at = skipDigits(r.text, begin)
	return r.at - begin
}

// str reads a string.
func (r *reader) str() (Value, bool) {
	r.at++
	v := Value{Kind: String}
	for begin := r.at; ; {
		r.at = special(r.text, r.at)
		if r.at == len(r.text) {
			return v, false
		}
		switch r.text[r.at] {
		case '"':
			v.Text = r.text[begin:r.at]
			r.at++
			return v, true
		case '\\':
			v.Escaped = true
			if !r.escape() {
				return v, false
			}
		default:
			return v, false // a control character
		}
	}
}

// escape reads what a backslash begins.
func (r *reader) escape() bool {
	if r.at+1 >= len(r.text) {
		return false
	}
	r.at += 2
	switch r.text[r.at-1] {
	case '"', '\\', '/', 'b', 'f', 'n', 'r', 't':
		return true
	case 'u':
		_, ok := hex(r.text[r.at:])
		r.at = min(r.at+4, len(r.text))
		return ok
	}
	return false
}

// Bytes of a word of eight.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// special returns where text has its first quote, backslash or control character from at
// on; its length if there is none. It looks at eight bytes at a time.
func special(text []byte, at int) int {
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
