package process

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/logs/process/regex"
)

// Decolorize takes out what steers terminals: colours, moves of the cursor and titles.
type Decolorize struct{}

func (Decolorize) declareValues(*valueUsage) {}

func (Decolorize) compile(b *builder) error {
	b.addStep(decolorizeStage{})
	return nil
}

type decolorizeStage struct{}

func (decolorizeStage) processLine(l *line) verdict {
	if bytes.IndexByte(l.entry.Line, escape) >= 0 {
		l.w.scratch = stripEscapes(l.w.scratch[:0], l.entry.Line)
		l.entry.Line = l.w.copyText(l.w.scratch)
	}
	return nextStep
}

const (
	escape = 0x1b
	bell   = 0x07
)

// stripEscapes appends text without terminal sequences.
func stripEscapes(dst, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, escape)
		if i < 0 {
			return append(dst, text...)
		}
		dst = append(dst, text[:i]...)
		text = text[i+escapeSequenceLen(text[i:]):]
	}
}

// escapeSequenceLen returns how long the terminal sequence at the beginning of text is:
//
//	ESC [ 0x30–0x3f … 0x20–0x2f … 0x40–0x7e    colours, the cursor
//	ESC ] … BEL or ESC \                       titles, links
//	ESC 0x20–0x2f … 0x30–0x7e                  everything else
func escapeSequenceLen(text []byte) int {
	if len(text) < 2 {
		return len(text)
	}
	i := 1
	switch text[1] {
	case ']':
		end := bytes.IndexAny(text[2:], "\a\x1b")
		if end < 0 {
			return 2 // it has no end: the text stays
		}
		end += 2
		if text[end] == bell || end+1 == len(text) {
			return end + 1
		}
		return end + 2
	case '[':
		for i++; i < len(text) && text[i]-0x30 < 0x10; i++ {
		}
	}
	for ; i < len(text) && text[i]-0x20 < 0x10; i++ {
	}
	if i < len(text) && text[i] < 0x7f && text[i] >= 0x30 {
		i++
	}
	return i
}

// Luhn replaces numbers of cards: runs of digits whose check digit fits. With a source, the
// cleaned value also becomes the line.
type Luhn struct {
	Replacement string
	Source      string // "": the line
	MinLength   int    // fewest digits
	Delimiters  string // characters that may stand between digits
	SkipRegex   string // what matches it stays
}

func (s Luhn) declareValues(n *valueUsage) {
	if s.Source != "" {
		n.markRead(s.Source)
	}
}

func (s Luhn) compile(b *builder) error {
	d := &luhnStage{source: b.findSourceSlot(s.Source), replacement: s.Replacement, minLength: s.MinLength, delimiters: s.Delimiters}
	if s.SkipRegex != "" {
		re, err := regex.Compile(s.SkipRegex)
		if err != nil {
			return fmt.Errorf("skip_regex: %w", err)
		}
		d.skip = re
	}
	if d.minLength < 2 {
		return errors.New("min_length must be at least 2: a single digit checks nothing")
	}
	b.addStep(d)
	return nil
}

type luhnStage struct {
	source      int
	replacement string
	minLength   int
	delimiters  string
	skip        *regex.Regexp // nil: nothing is left out
}

func (f *luhnStage) processLine(l *line) verdict {
	t, ok := l.getText(f.source)
	if !ok {
		return nextStep
	}
	out := l.w.scratch[:0]
	rest := t
	if f.skip != nil {
		for _, at := range f.skip.All(t) {
			done := len(t) - len(rest)
			out = append(f.redactCards(out, t[done:at[0]]), t[at[0]:at[1]]...)
			rest = t[at[1]:]
		}
	}
	out = f.redactCards(out, rest)
	l.w.scratch = out
	if bytes.Equal(out, t) && f.source == lineSlot {
		return nextStep
	}
	clean := l.w.copyText(out)
	l.setText(f.source, clean)
	l.entry.Line = clean
	return nextStep
}

// maxCardDigits is how many digits the number of a card has, at most.
const maxCardDigits = 19

// redactCards appends text without numbers of cards.
func (f *luhnStage) redactCards(dst, text []byte) []byte {
	for i := 0; i < len(text); {
		if text[i]-'0' >= 10 {
			dst = append(dst, text[i])
			i++
			continue
		}
		end := f.findDigitsEnd(text, i)
		for i < end {
			card := f.cardNumberLen(text[i:end])
			if card > 0 {
				dst = append(dst, f.replacement...)
				i += card
				continue
			}
			// What follows the next delimiter may be a number of its own.
			for digit := true; digit && i < end; i++ {
				digit = text[i]-'0' < 10
				dst = append(dst, text[i])
			}
		}
	}
	return dst
}

// findDigitsEnd returns where the digits that begin at i end, with single delimiters between them.
func (f *luhnStage) findDigitsEnd(text []byte, i int) int {
	for i++; i < len(text); i++ {
		if text[i]-'0' < 10 {
			continue
		}
		if strings.IndexByte(f.delimiters, text[i]) < 0 || i+1 == len(text) || text[i+1]-'0' >= 10 {
			break
		}
	}
	return i
}

// cardNumberLen returns how long the longest number of a card at the beginning of run is, which ends
// where a group of digits does; 0: there is none.
func (f *luhnStage) cardNumberLen(run []byte) (length int) {
	var odd, even, digits int // sums with every second digit doubled, from either side
	for i, c := range run {
		if c-'0' >= 10 {
			continue
		}
		d := int(c - '0')
		double := d * 2 % 10
		double += d / 5
		odd, even = even+d, odd+double
		digits++
		last := i+1 == len(run) || run[i+1]-'0' >= 10
		if last && digits >= f.minLength && digits <= max(maxCardDigits, f.minLength) && odd%10 == 0 {
			length = i + 1
		}
	}
	return length
}

// Truncate cuts lines, labels and values that are too long, by rules that are applied in
// order. The value truncated then says what was cut.
type Truncate struct{ Rules []TruncateRule }

// TruncateRule says what is cut and where.
type TruncateRule struct {
	Limit      int64 // bytes, with the suffix
	Suffix     string
	Sources    []string // names of labels or values; none: all
	SourceType string   // line, label, structured_metadata or extracted
}

func (s Truncate) declareValues(n *valueUsage) { n.markWritten(truncatedValue) }

// truncatedValue is the value that says what was cut.
const truncatedValue = "truncated"

// truncateText returns text if it has at most limit bytes, less those of the suffix. Else it
// is cut where a letter ends, and gets the suffix.
func truncateText(text []byte, limit int, suffix string) ([]byte, bool) {
	limit -= len(suffix)
	if len(text) <= limit {
		return text, false
	}
	for back := 0; back < utf8.UTFMax && limit > back; back++ {
		if utf8.RuneStart(text[limit-back]) {
			limit -= back
			break
		}
	}
	return append(append(make([]byte, 0, limit+len(suffix)), text[:limit]...), suffix...), true
}
