package graph

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
)

// Render writes each diagnostic with its source line and carets below the offending text. sources
// holds the files by name, as for Parse; the line is omitted for other files. Unsupported component
// types are listed without source lines.
//
//	Error: main.alloy:3:2: unknown argument "forwrd_to"; did you mean "forward_to"?
//	  |
//	3 |   forwrd_to = []
//	  |   ^^^^^^^^^
func Render(w io.Writer, sources map[string][]byte, ds diag.Diagnostics) error {
	var b bytes.Buffer
	lines := map[string][]string{}
	for name, source := range sources {
		lines[name] = strings.Split(string(source), "\n")
	}

	for i, d := range ds {
		if i > 0 && d.Value == "" {
			b.WriteByte('\n')
		}

		kind := "Error"
		if d.Severity == diag.SeverityLevelWarn {
			kind = "Warning"
		}
		fmt.Fprintf(&b, "%s: %s: %s\n", kind, d.StartPos, d.Message)

		if d.Value == "" {
			renderLine(&b, lines[d.StartPos.Filename], d)
		} else if i+1 == len(ds) || ds[i+1].Value == "" {
			renderUnsupportedHint(&b, ds)
		}
	}

	_, err := w.Write(b.Bytes())
	return err
}

// renderLine writes the line at which d starts, with carets below it.
func renderLine(b *bytes.Buffer, lines []string, d diag.Diagnostic) {
	n := d.StartPos.Line
	if n < 1 || n > len(lines) {
		return
	}

	line := strings.TrimSuffix(lines[n-1], "\r")
	from := min(max(d.StartPos.Column-1, 0), len(line))
	to := from + 1
	if d.EndPos.Line == n {
		to = max(to, d.EndPos.Column)
	} else if d.EndPos.Line > n {
		to = len(line)
	}
	to = max(min(to, len(line)), from)
	line, from, to = shortenLine(line, from, to)

	number := strconv.Itoa(n)
	margin := strings.Repeat(" ", len(number))
	carets := strings.Repeat("^", max(1, len([]rune(sanitizeLine(line[from:to])))))
	fmt.Fprintf(b, "%s |\n%s | %s\n%s | %s%s\n", margin, number, sanitizeLine(line), margin,
		strings.Repeat(" ", len([]rune(sanitizeLine(line[:from])))), carets)
}

// shortenLine cuts a very long line, as of a file that is no text, to the part around from:to.
func shortenLine(line string, from, to int) (short string, shortFrom, shortTo int) {
	const maxBytes = 400
	if len(line) <= maxBytes {
		return line, from, to
	}

	start := max(0, from-maxBytes/2)
	short = line[start:min(len(line), start+maxBytes)]
	return short, from - start, min(to-start, len(short))
}

// sanitizeLine expands tabs, so that a line has the same width on every terminal, and replaces
// control characters and invalid UTF-8.
func sanitizeLine(s string) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "\t", "  ")
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return '?'
		}
		return r
	}, s)
}

// Sort orders ds by file, line and column, and removes duplicates.
func Sort(ds diag.Diagnostics) diag.Diagnostics {
	slices.SortStableFunc(ds, func(a, b diag.Diagnostic) int {
		return cmp.Or(
			cmp.Compare(a.StartPos.Filename, b.StartPos.Filename),
			cmp.Compare(a.StartPos.Line, b.StartPos.Line),
			cmp.Compare(a.StartPos.Column, b.StartPos.Column),
		)
	})
	return slices.CompactFunc(ds, func(a, b diag.Diagnostic) bool {
		return a.StartPos == b.StartPos && a.Message == b.Message
	})
}
