package extract

import (
	"bytes"
	"unicode/utf8"
)

// This file parses lines such as
//
//	level=info msg="a \"b\" c" flag
//
// without allocating. It follows github.com/go-logfmt/logfmt: parsing stops at the first syntax
// error, and the pairs before it are valid.

// A LogfmtPair is a key and its value, as slices of the line.
type LogfmtPair struct {
	Key     []byte
	Value   []byte // without quotes; nil if there is none
	Escaped bool   // Value must be decoded with UnescapeLogfmt
}

// A LogfmtScanner iterates over the pairs of a line. Create one with ScanLogfmt.
type LogfmtScanner struct{ rest []byte }

// ScanLogfmt returns a scanner at the beginning of line.
func ScanLogfmt(line []byte) LogfmtScanner { return LogfmtScanner{rest: line} }

// Next returns the next pair, or false at the end of the line or at a syntax error.
func (s *LogfmtScanner) Next() (LogfmtPair, bool) {
	line := s.rest
	s.rest = nil
	for len(line) > 0 && line[0] <= ' ' {
		line = line[1:]
	}

	n := bareTokenLen(line)
	p := LogfmtPair{Key: line[:n]}
	line = line[n:]
	switch {
	case n == 0, len(line) > 0 && line[0] == '"', bytes.ContainsRune(p.Key, utf8.RuneError):
		return LogfmtPair{}, false
	case len(line) == 0 || line[0] != '=':
		s.rest = line
		return p, true
	}

	line = line[1:]
	if len(line) > 0 && line[0] == '"' {
		return s.readQuotedValue(p, line[1:])
	}

	n = bareTokenLen(line)
	if n > 0 {
		p.Value = line[:n]
	}
	if n < len(line) && line[n] > ' ' {
		return LogfmtPair{}, false // a=b=c
	}
	s.rest = line[n:]
	return p, true
}

// bareTokenLen returns the length of the prefix without white space, quotes or equals signs.
func bareTokenLen(line []byte) int {
	for i, c := range line {
		if c <= ' ' || c == '=' || c == '"' {
			return i
		}
	}
	return len(line)
}

// readQuotedValue reads the value of p. line starts after the opening quote.
func (s *LogfmtScanner) readQuotedValue(p LogfmtPair, line []byte) (LogfmtPair, bool) {
	for i := 0; ; i++ {
		n := bytes.IndexAny(line[i:], `"\`)
		if n < 0 {
			return LogfmtPair{}, false
		}
		i += n

		if line[i] == '"' {
			if i > 0 {
				p.Value = line[:i]
			}
			s.rest = line[i+1:]
			return p, true
		}

		p.Escaped = true
		i++
		if !isValidEscape(line[i:]) {
			return LogfmtPair{}, false
		}
	}
}

// isValidEscape reports whether text, which follows a backslash, starts with a valid escape.
func isValidEscape(text []byte) bool {
	if len(text) == 0 {
		return false
	}
	if text[0] != 'u' {
		return bytes.IndexByte([]byte(`"\/'bfnrt`), text[0]) >= 0
	}

	if len(text) < 5 {
		return false
	}
	for _, c := range text[1:5] {
		if c-'0' >= 10 && c|0x20-'a' >= 6 {
			return false
		}
	}
	return true
}

// UnescapeLogfmt appends the decoded form of an escaped value to dst.
func UnescapeLogfmt(dst, value []byte) []byte { return Unescape(dst, value) }
