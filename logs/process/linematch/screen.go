package linematch

import (
	"bytes"
	"encoding/binary"
	"math"
)

// A Screen is a prefilter that rules out many expressions in one pass over a text. It suits lines
// that many stages search and few match. Testing one expression takes 10 to 40 ns, and testing all
// of them with a Screen takes as long as testing three or four.
//
// Every match of an expression contains one of its literals. If the stride is short enough, any
// occurrence of a literal has a trigram (three bytes) at a multiple of the stride:
//
//	text    GET /healthz HTTP/1.1
//	stride  ^  ^  ^  ^  ^  ^  ^     3, for literals of at least 5 bytes
//	window        lthz              of the literal healthz; it has a trigram at each remainder
//
// Only these offsets are checked, ignoring case.
//
// A Screen is safe for concurrent use.
type Screen struct {
	stride    int
	hashBits  [1 << 10]uint64   // a bit for each trigram hash
	byTrigram map[uint32]uint64 // a bit for each expression that has the trigram
}

const (
	trigramLen   = 3
	minScreenLen = 4 // shorter literals would need a stride of 1
)

// CanScreen reports whether r can be part of a Screen.
func (r *Regexp) CanScreen() bool {
	return len(r.literals) > 0 && minLiteralLen(r.literals) >= minScreenLen
}

// NewScreen returns a screen for at most 64 expressions, for all of which CanScreen must be true.
func NewScreen(list []*Regexp) *Screen {
	minLen := minLiteralLen(list[0].literals)
	for _, r := range list {
		minLen = min(minLen, minLiteralLen(r.literals))
	}

	s := &Screen{stride: minLen - trigramLen + 1, byTrigram: map[uint32]uint64{}}
	for i, r := range list {
		for _, lit := range r.literals {
			text := lit.findRarestWindow(minLen)
			for at := range s.stride {
				p := uint32(text[at]) | uint32(text[at+1])<<8 | uint32(text[at+2])<<16 | lowerCaseMask
				h := hashTrigram(p)
				s.hashBits[h/64] |= 1 << (h % 64)
				s.byTrigram[p] |= 1 << i
			}
		}
	}
	return s
}

// Find returns a bit for each expression that may have a match in text. The others have
// none.
func (s *Screen) Find(text []byte) (hits uint64) {
	known := &s.hashBits
	stride := s.stride
	at := 0
	for ; at <= len(text)-4; at += stride {
		p := binary.LittleEndian.Uint32(text[at:])&0xffffff | lowerCaseMask
		if h := hashTrigram(p); known[h/64]>>(h%64)&1 != 0 {
			hits |= s.byTrigram[p]
		}
	}

	// The loop loads four bytes at a time, so it omits a trigram at the very end.
	if at+trigramLen == len(text) {
		hits |= s.byTrigram[uint32(text[at])|uint32(text[at+1])<<8|uint32(text[at+2])<<16|lowerCaseMask]
	}
	return hits
}

// lowerCaseMask converts the letters of a trigram to lower case. It alters other bytes too, but
// equally in texts and literals.
const lowerCaseMask = 0x202020

// hashTrigram returns 16 bits.
func hashTrigram(trigram uint32) uint32 { return trigram * 0x9e3779b1 >> 16 }

// findRarestWindow returns the substring of the given size that has the rarest bytes.
func (lit *literal) findRarestWindow(size int) []byte {
	best := 0
	least := math.MaxInt
	for from := 0; from+size <= len(lit.text); from++ {
		sum := 0
		for _, c := range bytes.ToLower(lit.text[from : from+size]) {
			sum += frequencyRank(c)
		}
		if sum < least {
			best = from
			least = sum
		}
	}
	return lit.text[best : best+size]
}
