package process

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/linematch"
)

// Decolorize removes terminal escape sequences: colours, cursor movements and titles.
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

// stripEscapes appends text to dst without its terminal escape sequences.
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

// escapeSequenceLen returns the length of the escape sequence at the start of text:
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
			return 2 // unterminated: keep the text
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

// Luhn redacts card numbers, which are runs of digits with a valid check digit. If Source is set,
// the redacted value also becomes the line. Copies of the numbers are masked: see maskSet.
type Luhn struct {
	Replacement string
	Source      string // "": the line
	MinLength   int    // in digits
	Delimiters  string // characters allowed between digits
	SkipRegex   string // matching text is not redacted
}

func (l Luhn) declareValues(n *valueUsage) {
	if l.Source != "" {
		n.markRead(l.Source)
	}
}

func (l Luhn) compile(b *builder) error {
	d := &luhnStage{
		source:      b.findSourceSlot(l.Source),
		replacement: l.Replacement,
		minLength:   l.MinLength,
		delimiters:  l.Delimiters,
	}
	if l.SkipRegex != "" {
		re, err := linematch.Compile(l.SkipRegex)
		if err != nil {
			return fmt.Errorf("skip_regex: %w", err)
		}
		d.skip = re
	}
	if d.minLength < 2 {
		return errors.New("min_length must be at least 2: a single digit has no checksum")
	}

	b.addStep(d)
	return nil
}

type luhnStage struct {
	source      int
	replacement string
	minLength   int
	delimiters  string
	skip        *linematch.Regexp // may be nil
}

func (s *luhnStage) processLine(l *line) verdict {
	t, ok := l.getMaskedText(s.source)
	if !ok {
		return nextStep
	}

	out := l.w.scratch[:0]
	rest := t
	if s.skip != nil {
		for _, at := range s.skip.All(t) {
			done := len(t) - len(rest)
			out = append(s.redactCards(l, out, t[done:at[0]]), t[at[0]:at[1]]...)
			rest = t[at[1]:]
		}
	}
	out = s.redactCards(l, out, rest)
	l.w.scratch = out

	// As in Alloy, a string replaces the line even without a card number.
	isString := s.source != lineSlot && l.getValue(s.source).kind == kindString
	if bytes.Equal(out, t) && !isString {
		return nextStep
	}
	clean := l.w.copyText(out)
	l.setText(s.source, clean)
	l.entry.Line = clean

	if !bytes.Equal(clean, t) {
		l.maskCopiesExcept(labels.EmptyLabels()) // a card number identifies no source
	}
	return nextStep
}

const maxCardDigits = 19

// redactCards appends text to dst with its card numbers replaced, and adds them to the masks of l.
func (s *luhnStage) redactCards(l *line, dst, text []byte) []byte {
	for i := 0; i < len(text); {
		if text[i]-'0' >= 10 {
			dst = append(dst, text[i])
			i++
			continue
		}

		end := s.findDigitsEnd(text, i)
		for i < end {
			card := s.cardNumberLen(text[i:end])
			if card > 0 {
				dst = append(dst, s.replacement...)
				l.masks.add(text[i:i+card], []byte(cmp.Or(s.replacement, "*"))) // an empty one would keep exact copies
				i += card
				continue
			}

			// A card number may start after the next delimiter.
			for digit := true; digit && i < end; i++ {
				digit = text[i]-'0' < 10
				dst = append(dst, text[i])
			}
		}
	}
	return dst
}

// findDigitsEnd returns the end of the run of digits that starts at i. Single delimiters are
// allowed between digits.
func (s *luhnStage) findDigitsEnd(text []byte, i int) int {
	for i++; i < len(text); i++ {
		if text[i]-'0' < 10 {
			continue
		}
		if strings.IndexByte(s.delimiters, text[i]) < 0 || i+1 == len(text) || text[i+1]-'0' >= 10 {
			break
		}
	}
	return i
}

// cardNumberLen returns the length of the longest card number at the start of run, or 0 if there is
// none. A card number must end at the end of a group of digits.
func (s *luhnStage) cardNumberLen(run []byte) (length int) {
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
		if digits > max(maxCardDigits, s.minLength) {
			break
		}

		last := i+1 == len(run) || run[i+1]-'0' >= 10
		if last && digits >= s.minLength && odd%10 == 0 {
			length = i + 1
		}
	}
	return length
}

// Truncate shortens lines, labels and values that are too long. Its rules are applied in order. The
// value "truncated" then lists the source types that were truncated.
type Truncate struct{ Rules []TruncateRule }

// TruncateRule limits the length of one source type.
type TruncateRule struct {
	Limit      int64 // bytes, with the suffix
	Suffix     string
	Sources    []string // names of labels or values; none: all
	SourceType string   // line, label, structured_metadata or extracted
}

func (t Truncate) declareValues(n *valueUsage) { n.markWritten(truncatedValue) }

// truncatedValue names the value that lists the truncated source types.
const truncatedValue = "truncated"

// truncateText returns text unchanged if it has at most limit-len(suffix) bytes. Otherwise it cuts
// text at a rune boundary, appends the suffix and returns true.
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

	out := make([]byte, 0, limit+len(suffix))
	out = append(out, text[:limit]...)
	return append(out, suffix...), true
}
