package exposition

import (
	"bytes"
	"fmt"
)

// Parsers allocate for each label of a line, and quote the line in errors, before their caller sees it.
const (
	// MaxLineBytes is half the size at which Prometheus' labels panic.
	MaxLineBytes = 8 << 20

	// MaxLabels is far beyond the limits of receivers. That many labels take a few MiB to parse.
	MaxLabels = 1 << 15
)

var (
	errLongLine = fmt.Errorf("line is longer than %d MiB", MaxLineBytes>>20)
	errWideLine = fmt.Errorf("line has more than %d labels", MaxLabels)
)

// MeasureLine returns the most bytes that a parser of the text format or OpenMetrics reads for the line
// at the start of b, or an error if the line exceeds a limit. It checks no syntax and allocates nothing.
func MeasureLine(b []byte) (size int, err error) {
	b = b[:min(len(b), MaxLineBytes+1)]
	line, _, _ := bytes.Cut(b, []byte{'\n'})

	// A quoted string may continue after the newline.
	quotes := bytes.Count(line, []byte{'"'})
	hasPairedQuotes := quotes%2 == 0 && bytes.IndexByte(line, '\\') < 0
	size = min(len(line)+1, len(b))
	if quotes > 0 && (!hasPairedQuotes || quotes > 2*MaxLabels) {
		size, err = measureQuotedLine(b, line)
	}

	if size > MaxLineBytes {
		return 0, errLongLine
	}
	return size, err
}

// measureQuotedLine is MeasureLine for a line with a quote. first is b up to its first newline.
func measureQuotedLine(b, first []byte) (int, error) {
	at := bytes.IndexByte(first, '"')
	head := bytes.TrimLeft(first[:at], " \t")
	isComment := bytes.HasPrefix(head, []byte{'#'})

	// Only HELP, TYPE and UNIT take a quoted name, and Prometheus' parser skips NUL bytes among them.
	if isComment && len(bytes.Trim(head, "# \t\x00HELPTYUNI")) == 0 {
		end := findStringEnd(b, at)
		text, _, _ := bytes.Cut(b[end:], []byte{'\n'})
		return min(end+len(text)+1, len(b)), nil
	}
	if isComment || bytes.IndexByte(head, '{') < 0 {
		return min(len(first)+1, len(b)), nil
	}

	labels := 0
	for ; at < len(b) && b[at] != '\n'; at++ {
		switch b[at] {
		case '"':
			at = findStringEnd(b, at) - 1
		case '=':
			labels++
		}
	}
	if labels >= MaxLabels { // the first one precedes the first quote
		return 0, errWideLine
	}
	return min(at+1, len(b)), nil
}

// findStringEnd returns the index after the string that opens at i, or len(b).
func findStringEnd(b []byte, i int) int {
	for i++; i < len(b); i++ {
		switch b[i] {
		case '"':
			return i + 1
		case '\\':
			i++
			if i < len(b) && b[i] == 0 {
				return len(b) // Prometheus' parser may escape the next byte instead
			}
		}
	}
	return len(b)
}
