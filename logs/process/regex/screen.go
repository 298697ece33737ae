package regex

import (
	"bytes"
	"encoding/binary"
)

// A Screen says of many expressions at once which of them have no match in a text. It is
// for lines that many stages look at and few stages want: to ask each expression takes 10
// to 40 ns, to ask a screen for all of them as long as three or four of them.
//
// Each expression has words of which one is in every match. A word that is found somewhere
// has one of its pieces of three bytes at a multiple of the stride, if that is short enough:
//
//	text    GET /healthz HTTP/1.1
//	stride  ^  ^  ^  ^  ^  ^  ^     3, for words of at least 5 bytes
//	window        lthz              of the word healthz; it has a piece at each remainder
//
// So only those places are looked at. Letters count as small ones.
//
// Any number of goroutines may use it.
type Screen struct {
	stride    int
	hashBits  [1 << 10]uint64   // a bit for each hash of a piece
	byTrigram map[uint32]uint64 // the expressions that have a piece
}

const (
	trigramLen   = 3
	minScreenLen = 4 // shorter words would have every byte looked at
)

// CanScreen reports whether a Screen can judge r.
func (r *Regexp) CanScreen() bool {
	return len(r.literals) > 0 && minLiteralLen(r.literals) >= minScreenLen
}

// NewScreen returns a screen for at most 64 expressions that it can judge.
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
	known, stride, at := &s.hashBits, s.stride, 0
	for ; at <= len(text)-4; at += stride {
		p := binary.LittleEndian.Uint32(text[at:])&0xffffff | lowerCaseMask
		if h := hashTrigram(p); known[h/64]>>(h%64)&1 != 0 {
			hits |= s.byTrigram[p]
		}
	}
	if at+trigramLen == len(text) {
		hits |= s.byTrigram[uint32(text[at])|uint32(text[at+1])<<8|uint32(text[at+2])<<16|lowerCaseMask]
	}
	return hits
}

// lowerCaseMask makes those of a piece small. What it makes of other bytes is the same for
// texts and words.
const lowerCaseMask = 0x202020

// hashTrigram returns 16 bits.
func hashTrigram(trigram uint32) uint32 { return trigram * 0x9e3779b1 >> 16 }

// findRarestWindow returns the part of the word of a size that has the rarest bytes.
func (lit *literal) findRarestWindow(size int) []byte {
	best, least := 0, int(^uint(0)>>1)
	for from := 0; from+size <= len(lit.text); from++ {
		sum := 0
		for _, c := range bytes.ToLower(lit.text[from : from+size]) {
			sum += frequencyRank(c)
		}
		if sum < least {
			best, least = from, sum
		}
	}
	return lit.text[best : best+size]
}
