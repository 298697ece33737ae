package exposition

import (
	"encoding/binary"
	"math/bits"
)

// plainBytes is the number of bytes that Plain may access: a space, 16 digits, a point, eight
// digits, an exponent and a newline, plus padding for eight-byte loads.
const plainBytes = 40

// Plain parses a tail that consists of a space, an unsigned number and a newline. n is its length,
// or 0 for any other tail, which Tail may still accept. Plain converts up to eight digits in one
// step, because the CPU cannot predict the end of a loop over digits.
func Plain(b []byte) (v float64, n int) {
	if len(b) < plainBytes || b[0] != ' ' {
		return 0, 0
	}

	mantissa, count := parseEightDigits(b[1:])
	if count == 8 {
		more, c := parseEightDigits(b[9:])
		mantissa = mantissa*tens[c] + more
		count += c
	}
	if count == 0 {
		return 0, 0
	}

	n = 1 + count
	if b[n] == '\n' {
		return float64(mantissa), lengthIfExact(mantissa, n+1)
	}
	return parseFraction(b, mantissa, n)
}

// parseFraction continues Plain after the integer part.
func parseFraction(b []byte, mantissa uint64, n int) (float64, int) {
	exp := 0
	if b[n] == '.' {
		n++
		part, c := parseEightDigits(b[n:])
		mantissa = mantissa*tens[c] + part
		exp = -c
		n += c
		if c == 8 {
			part, c = parseEightDigits(b[n:])
			mantissa = mantissa*tens[c] + part
			exp -= c
			n += c
		}
		if n-2 > maxDigits {
			return 0, 0
		}
	}

	if b[n] == 'e' && b[n+2]-'0' <= 9 && b[n+3]-'0' <= 9 {
		e := int(b[n+2]-'0')*10 + int(b[n+3]-'0')
		switch b[n+1] {
		case '+':
			exp += e
		case '-':
			exp -= e
		default:
			return 0, 0
		}
		n += 4
	}

	v, ok := scaleByPow10(float64(mantissa), exp)
	if !ok || b[n] != '\n' {
		return 0, 0
	}
	return v, lengthIfExact(mantissa, n+1)
}

// lengthIfExact returns n, or 0 if a float64 cannot represent mantissa exactly.
func lengthIfExact(mantissa uint64, n int) int {
	if mantissa > maxExact {
		return 0
	}
	return n
}

// tens holds the powers of ten up to the eighth.
var tens = [9]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// parseEightDigits parses up to eight leading digits of b. It finds the first non-digit and shifts
// the preceding bytes to the end, then combines neighbours: digits, pairs and groups of four.
func parseEightDigits(b []byte) (v uint64, count int) {
	v = binary.LittleEndian.Uint64(b) ^ 0x3030303030303030
	other := (v + 0x7676767676767676 | v) & 0x8080808080808080
	count = bits.TrailingZeros64(other) / 8

	v <<= 64 - 8*uint(count)
	v = v*10 + v>>8
	return ((v&0x000000FF000000FF)*0x000F424000000064 + (v>>16&0x000000FF000000FF)*0x0000271000000001) >> 32, count
}
