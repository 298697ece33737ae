package inflate

import "math/bits"

// An entry of a decoding table describes the code at the front of the input.
//
//	         31           16 15   12 11     8  7   6   5          0
//	literal | byte          |       |        |   | 1 | bits to take |
//	match   | base          |       | bits c |   | 0 | bits to take |
//	link    | first entry   | 0 1 1 | bits i |   | 0 | bits to take |
//	end     |               | 1 0 1 |        |   | 0 | bits to take |
//	none    |               | 0 0 1 |        |   | 0 |              |
//
// The extra bits of a match follow the c bits of its code, and its bit count covers both. A link
// points to the table of the codes that share a prefix, indexed by the next i bits.
type entry uint32

const (
	bitCountMask = 63 // selects the number of bits to consume

	literal    entry = 1 << 6
	special    entry = 1 << 12 // neither literal nor match
	link       entry = 1 << 13
	endOfBlock entry = 1 << 14
)

// matchValue returns the base of a match plus the extra bits from the input.
func (e entry) matchValue(bits uint64) int {
	return int(e>>16) + int(bits&(1<<(e&bitCountMask)-1)>>(e>>8&15))
}

const (
	maxLit    = 288 // literals, lengths, and two that only the fixed code has
	maxDist   = 32
	maxCodes  = 19 // symbols of the code length alphabet
	maxLength = 15 // of a code, in bits

	litBits  = 11 // that index the table
	distBits = 9
	codeBits = 7

	// Huffman codes are complete, so at least two codes share a linked table. One table of maximum
	// size per two codes is therefore enough.
	litTable  = 1<<litBits + maxLit/2<<(maxLength-litBits)
	distTable = 1<<distBits + maxDist/2<<(maxLength-distBits)
	codeTable = 1 << codeBits
)

// litMeaning, distMeaning and codeMeaning map each symbol to its entry.
var (
	litMeaning  = litSymbols()
	distMeaning = distSymbols()
	codeMeaning = codeSymbols()
)

// litSymbols returns the entries for literals, the end of a block, and lengths.
func litSymbols() (m [maxLit]entry) {
	for i := range 256 {
		m[i] = entry(i)<<16 | literal
	}
	m[256] = special | endOfBlock

	length := 3
	for i := range 28 {
		extra := max(0, i/4-1)
		m[257+i] = newMatchEntry(length, extra)
		length += 1 << extra
	}
	m[285] = newMatchEntry(258, 0)
	m[286] = special
	m[287] = special
	return m
}

// distSymbols returns the entries for distances. The last two are invalid.
func distSymbols() (m [maxDist]entry) {
	dist := 1
	for i := range 30 {
		extra := max(0, i/2-1)
		m[i] = newMatchEntry(dist, extra)
		dist += 1 << extra
	}
	m[30] = special
	m[31] = special
	return m
}

// codeSymbols returns the entries for the code length symbols 0 to 18.
func codeSymbols() (m [maxCodes]entry) {
	for i := range m {
		m[i] = newMatchEntry(i, 0)
	}
	return m
}

// newMatchEntry returns an entry with a base value and a number of extra bits.
func newMatchEntry(base, extra int) entry { return entry(base<<16 | extra) }

// withCodeLength returns e for a code of n bits.
func (e entry) withCodeLength(n int) entry {
	if e&(literal|special) != 0 {
		return e + entry(n)
	}
	return e + entry(n<<8|n)
}

// A tableBuilder holds the scratch space for building decoding tables.
type tableBuilder struct {
	count  [maxLength + 1]int // codes of each length
	next   [maxLength + 1]int // where in sorted the next symbol of each length goes
	sorted [maxLit]uint16     // symbols with a code, by length
}

// build fills table, which is indexed by size bits, from the code lengths of the symbols. It
// returns false if they form no valid code. Like compress/flate, it accepts an empty code and a
// single one-bit symbol.
func (b *tableBuilder) build(table []entry, size int, lengths []uint8, meaning []entry) bool {
	used, left := b.sortSymbols(lengths)
	symbols := b.sorted[:used]
	switch {
	case left == 0:
		b.fillTable(table, size, symbols, meaning)
		return true
	case used > 1, used == 1 && b.count[1] == 0:
		return false
	}

	for i := range table[:1<<size] {
		table[i] = special
		if used == 1 && i%2 == 0 {
			table[i] = meaning[symbols[0]].withCodeLength(1)
		}
	}
	return true
}

// sortSymbols counts the lengths and sorts the used symbols by length. It returns their number and
// the unused code space, which is negative for an oversubscribed code.
func (b *tableBuilder) sortSymbols(lengths []uint8) (used, left int) {
	b.count = [maxLength + 1]int{}
	for _, n := range lengths {
		b.count[n]++
	}
	b.count[0] = 0

	left = 1
	for n := 1; n <= maxLength; n++ {
		b.next[n] = used
		used += b.count[n]
		left = left<<1 - b.count[n]
		if left < 0 {
			return used, left
		}
	}

	for s, n := range lengths {
		if n > 0 {
			b.sorted[b.next[n]] = uint16(s)
			b.next[n]++
		}
	}
	return used, left
}

// fillTable writes the entries of symbols, which are sorted by the length of their
// codes. Codes are read from their lowest bit, so they count up from the
// highest: the codes up to a length are a table that repeats with each further
// bit.
func (b *tableBuilder) fillTable(table []entry, size int, symbols []uint16, meaning []entry) {
	code := 0
	for n := 1; n <= size; n++ {
		for _, s := range symbols[:b.count[n]] {
			table[code] = meaning[s].withCodeLength(n)
			code = nextCode(code, n)
		}

		symbols = symbols[b.count[n]:]
		if n < size {
			copy(table[1<<n:2<<n], table[:1<<n])
		}
	}

	b.fillLinkedTables(table, size, code, symbols, meaning)
}

// fillLinkedTables writes the tables for the codes longer than size, starting with code. Each table
// is large enough for the longest code.
func (b *tableBuilder) fillLinkedTables(table []entry, size, code int, symbols []uint16, meaning []entry) {
	more := maxLength - size
	free := 1 << size
	prefix := -1
	linked := table[:0]

	for n := size + 1; n <= maxLength; n++ {
		for _, s := range symbols[:b.count[n]] {
			if f := code & (1<<size - 1); f != prefix {
				prefix = f
				linked = table[free : free+1<<more]
				table[prefix] = entry(free<<16|more<<8|size) | special | link
				free += len(linked)
			}

			for i := code >> size; i < len(linked); i += 1 << (n - size) {
				linked[i] = meaning[s].withCodeLength(n - size)
			}
			code = nextCode(code, n)
		}
		symbols = symbols[b.count[n]:]
	}
}

// nextCode returns the n-bit successor of code, lowest bit first. It wraps to zero.
func nextCode(code, n int) int {
	free := ^code & (1<<n - 1)
	if free == 0 {
		return 0
	}
	bit := 1 << (bits.Len(uint(free)) - 1)
	return code&(bit-1) | bit
}
