package owner

import (
	"math/bits"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// tokensPerNode is how many tokens a node has on the ring.
// It must equal Alloy's number, or the nodes of a mixed cluster would disagree about owners.
const tokensPerNode = 512

// loanFlag marks an element of ring.names as the index of a loan instead of a name.
const loanFlag = 1 << 31

// A ring is the consistent hash ring of a set of names, with the tokens that
// are lent. It is immutable.
//
//	tokens   0x0028… 0x018f… 0x0a17… … 0xffa7…      ascending
//	names          2       0  loan 5 …       1      the token's holder
//	first    index of the first token in each of 2^(64-shift) equal buckets
//
// The successor of a key is the first token at or after it, around the end of
// the ring; first makes finding it one step instead of a binary search.
type ring struct {
	tokens []uint64
	names  []uint32
	first  []uint32
	shift  uint
}

// newRing returns the ring of tokens, which are listed as tokensOf lists them
// for sorted, distinct names.
func newRing(tokens []uint64) *ring {
	r := &ring{tokens: make([]uint64, len(tokens)), names: make([]uint32, len(tokens))}
	r.indexBuckets(tokens)
	r.fillBuckets(tokens)
	r.sortBuckets()
	return r
}

// withLoans returns a copy of r with its loans replaced by loans, which must be sorted. A loan
// precedes an equal token of a member.
func (r *ring) withLoans(loans []indexedLoan) *ring {
	w := &ring{
		tokens: make([]uint64, 0, len(r.tokens)+len(loans)),
		names:  make([]uint32, 0, len(r.tokens)+len(loans)),
	}
	add := func(token uint64, name uint32) {
		w.tokens = append(w.tokens, token)
		w.names = append(w.names, name)
	}

	next := 0
	addLoans := func(upTo uint64) {
		for ; next < len(loans) && uint64(loans[next].At) <= upTo; next++ {
			if loans[next].nameIndex >= 0 {
				add(uint64(loans[next].At), loanFlag+uint32(next))
			}
		}
	}

	for i, token := range r.tokens {
		if r.names[i]&loanFlag == 0 {
			addLoans(token)
			add(token, r.names[i])
		}
	}
	addLoans(1<<64 - 1)

	w.indexBuckets(w.tokens)
	return w
}

// indexBuckets computes the index of the first token in each bucket of the ring.
func (r *ring) indexBuckets(tokens []uint64) {
	bucketBits := bits.Len(uint(len(tokens))) // more buckets than tokens: about two per token
	r.first = make([]uint32, 1<<bucketBits+1)
	r.shift = uint(64 - bucketBits)

	for _, t := range tokens {
		r.first[t>>r.shift+1]++
	}
	for i := 1; i < len(r.first); i++ {
		r.first[i] += r.first[i-1]
	}
}

// tokensOf returns the tokens of every name, one name after the other. Token t
// of a name is the XXH64 of the name followed by the bytes 0, 1, …, t mod 256.
func tokensOf(names []string) []uint64 {
	tokens := make([]uint64, 0, len(names)*tokensPerNode)
	var digest xxhash.Digest
	var step [1]byte

	for _, name := range names {
		digest.Reset()
		digest.WriteString(name)
		for t := range tokensPerNode {
			step[0] = byte(t)
			digest.Write(step[:])
			tokens = append(tokens, digest.Sum64())
		}
	}
	return tokens
}

// fillBuckets puts each token into its bucket by a counting sort.
func (r *ring) fillBuckets(tokens []uint64) {
	next := slices.Clone(r.first)
	for i, t := range tokens {
		at := next[t>>r.shift]
		next[t>>r.shift]++
		r.tokens[at] = t
		r.names[at] = uint32(i / tokensPerNode)
	}
}

// sortBuckets sorts the few tokens within each bucket, equal ones by name.
func (r *ring) sortBuckets() {
	for i := 1; i < len(r.tokens); i++ {
		for j := i; j > 0 && r.less(j, j-1); j-- {
			r.tokens[j], r.tokens[j-1] = r.tokens[j-1], r.tokens[j]
			r.names[j], r.names[j-1] = r.names[j-1], r.names[j]
		}
	}
}

func (r *ring) less(i, j int) bool {
	if r.tokens[i] != r.tokens[j] {
		return r.tokens[i] < r.tokens[j]
	}

	// All nodes must resolve a collision alike. The indexes follow the sorted names.
	return r.names[i] < r.names[j]
}

// findSuccessor returns the index of the first token at or after key.
func (r *ring) findSuccessor(key Key) int {
	i := int(r.first[uint64(key)>>r.shift])
	for i < len(r.tokens) && r.tokens[i] < uint64(key) {
		i++
	}

	if i == len(r.tokens) {
		return 0
	}
	return i
}
