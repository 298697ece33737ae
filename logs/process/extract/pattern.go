package extract

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file extracts values from lines with a pattern such as
//
//	<ip> - - <_> "<method> <path> <_>" <status>
//
// Text matches literally, <name> captures a value, and <_> skips one. Text before the first capture
// must start the line. Each capture extends to the next occurrence of the text that follows it. If
// that text is missing, the capture takes the rest of the line, and later captures stay unset.

// A Pattern is a parsed pattern. It is safe for concurrent use.
type Pattern struct {
	text     string
	prefix   []byte // before the first capture
	captures []capture
	names    []string
}

// A capture is a name and the text that follows it.
type capture struct {
	name  int    // index in Pattern.names; -1 for <_>
	end   int    // of the name in Pattern.text
	after []byte // empty: the capture takes the rest of the line
}

// ParsePattern reads a pattern.
func ParsePattern(text string) (*Pattern, error) {
	matches := regexp.MustCompile(`<([A-Za-z_][A-Za-z0-9_]*)>`).FindAllStringSubmatchIndex(text, -1)
	if len(matches) == 0 {
		return nil, errors.New("there is no capture such as <name> in the pattern")
	}

	p := &Pattern{text: text, prefix: []byte(text[:matches[0][0]])}
	for i, at := range matches {
		end := len(text)
		if i+1 < len(matches) {
			end = matches[i+1][0]
			if end == at[1] {
				return nil, fmt.Errorf("there is no text between %s and the capture after it: "+
					"their boundary is ambiguous", text[at[0]:at[1]])
			}
		}

		c := capture{name: -1, end: at[1], after: []byte(text[at[1]:end])}
		if name := text[at[2]:at[3]]; name != "_" {
			if slices.Contains(p.names, name) {
				return nil, fmt.Errorf("<%s> appears twice", name)
			}
			c.name = len(p.names)
			p.names = append(p.names, name)
		}
		p.captures = append(p.captures, c)
	}

	if len(p.names) == 0 {
		return nil, errors.New("at least one capture needs a name: <_> extracts no value")
	}
	return p, nil
}

// Names returns the names of the captures, in order.
func (p *Pattern) Names() []string { return p.names }

// Find stores the captured values in out, which must have room for all names, and returns their
// number.
func (p *Pattern) Find(line []byte, out [][]byte) int {
	line, found := bytes.CutPrefix(line, p.prefix)
	n := 0
	for i := 0; found && i < len(p.captures); i++ {
		c := &p.captures[i]
		value := line
		if len(c.after) == 0 {
			found = false
		} else {
			value, line, found = bytes.Cut(line, c.after)
		}

		if c.name >= 0 {
			out[c.name] = value
			n++
		}
	}
	return n
}

// FindPrefix returns the pattern up to the first text that line lacks, and the rest of line, in which
// that text was expected.
func (p *Pattern) FindPrefix(line []byte) (prefix string, rest []byte) {
	for i, c := range p.prefix {
		if i == len(line) || line[i] != c {
			return strings.ToValidUTF8(p.text[:i], ""), line[i:]
		}
	}

	rest = line[len(p.prefix):]
	for _, c := range p.captures {
		_, after, found := bytes.Cut(rest, c.after)
		if !found {
			return p.text[:c.end], rest
		}
		rest = after
	}
	return p.text, rest
}
