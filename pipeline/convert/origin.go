package convert

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
	"go.yaml.in/yaml/v3"

	textfile "github.com/divvy-collector/divvy/base/charset"
)

// An origin maps a part of the result, up to the next origin, to a range in the source. Its offset
// counts only characters that the printer keeps, so formatting does not change it.
type origin struct {
	kept     int
	from, to token.Position
}

// isKept reports whether the printer neither adds nor removes c.
func isKept(c byte) bool { return c > ' ' && c != ',' }

// markOrigin returns a marker to write before the text generated from n. Markers are delimited by
// NUL bytes, which cannot occur in quoted text.
func (w *writer) markOrigin(n *yaml.Node) string {
	if n.Line == 0 { // made by the converter
		return ""
	}
	w.marked = append(w.marked, n)
	return fmt.Sprintf("\x00%d\x00", len(w.marked)-1)
}

// extractOrigins returns the output without markers, and the origins that they encode.
func (w *writer) extractOrigins() (text []byte, origins []origin) {
	kept := 0
	for i, part := range bytes.Split(w.out.Bytes(), []byte{0}) {
		if i%2 == 1 {
			number, _ := strconv.Atoi(string(part))
			from, to := w.lines.locateNode(w.marked[number])
			origins = append(origins, origin{kept, from, to})
			continue
		}

		kept += countKept(part)
		text = append(text, part...)
	}
	return text, origins
}

func countKept(text []byte) (n int) {
	for _, c := range text {
		if isKept(c) {
			n++
		}
	}
	return n
}

// Locate returns a copy of ds with the positions in r.Text mapped to the source.
func (r Result) Locate(ds diag.Diagnostics) diag.Diagnostics {
	before := []int{0} // kept characters before each line
	text := bytes.SplitAfter(r.Text, []byte("\n"))
	for _, line := range text {
		before = append(before, before[len(before)-1]+countKept(line))
	}

	out := slices.Clone(ds)
	for i, d := range ds {
		out[i].StartPos.Filename = r.name
		out[i].EndPos.Filename = r.name
		line := d.StartPos.Line - 1
		if line < 0 || line >= len(text) {
			continue
		}

		column := min(max(d.StartPos.Column-1, 0), len(text[line]))
		kept := before[line] + countKept(text[line][:column])
		next, _ := slices.BinarySearchFunc(r.origins, kept+1, func(o origin, kept int) int {
			return cmp.Compare(o.kept, kept)
		})
		if next > 0 {
			out[i].StartPos = r.origins[next-1].from
			out[i].EndPos = r.origins[next-1].to
		} else {
			out[i].StartPos = token.Position{Filename: r.name}
			out[i].EndPos = token.Position{Filename: r.name}
		}
	}
	return out
}

// sourceLines holds the lines of a source, to convert YAML's rune columns to byte columns. Included
// files are appended, and the line numbers of nodes continue across files.
type sourceLines struct {
	text  []string
	files []sourceFile
}

// A sourceFile is one file in sourceLines.
type sourceFile struct {
	name, dir   string // dir is the base of relative paths; "" leaves them unchanged
	includeLine int    // 0 for the main file
	lineOffset  int    // lines of earlier files
}

func (l *sourceLines) addFile(f sourceFile, text []byte) {
	f.lineOffset = len(l.text)
	l.files = append(l.files, f)
	l.text = append(l.text, strings.Split(string(text), "\n")...)
}

// findFile returns the file that contains a line, and the line's number within that file.
func (l sourceLines) findFile(line int) (sourceFile, int) {
	f := l.files[0]
	for _, next := range l.files {
		if line > next.lineOffset {
			f = next
		}
	}
	return f, line - f.lineOffset
}

// formatLocation describes line for a message at messageLine. It names the file if the two are in
// different files.
func (l sourceLines) formatLocation(line, messageLine int) string {
	f, number := l.findFile(line)
	if other, _ := l.findFile(messageLine); f != other {
		return fmt.Sprintf("%s, line %d", f.name, number)
	}
	return fmt.Sprintf("line %d", number)
}

// locateNode returns the range of a scalar on its first line, or of a collection's first key or
// item.
func (l sourceLines) locateNode(n *yaml.Node) (from, to token.Position) {
	for n.Kind != yaml.ScalarNode && len(n.Content) > 0 && n.Content[0].Line == n.Line {
		n = n.Content[0]
	}

	f, number := l.findFile(n.Line)
	if n.Line < 1 || n.Line > len(l.text) {
		return token.Position{Filename: f.name}, token.Position{Filename: f.name}
	}

	line := l.text[n.Line-1]
	runes := []rune(line)
	start := len(string(runes[:min(max(n.Column-1, 0), len(runes))]))
	length := len(n.Value)
	if n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 {
		length += 2
	}

	from = token.Position{Filename: f.name, Line: number, Column: start + 1}
	to = token.Position{Filename: f.name, Line: number, Column: max(start+1, min(start+length, len(line)))}
	return from, to
}

// newError returns a diagnostic at n.
func (l sourceLines) newError(n *yaml.Node, format string, args ...any) diag.Diagnostic {
	from, to := l.locateNode(n)
	return diag.Diagnostic{
		Severity: diag.SeverityLevelError,
		StartPos: from,
		EndPos:   to,
		Message:  fmt.Sprintf(format, args...),
	}
}

// yamlErrorLine matches the line number and message in an error of the YAML library.
var yamlErrorLine = regexp.MustCompile(`(?m)^(?:yaml: | *)line (\d+): (.*)$`)

// convertYAMLError converts a YAML error to diagnostics. It returns err if err has no line numbers.
func convertYAMLError(name string, text []byte, err error) error {
	var ds diag.Diagnostics
	for _, m := range yamlErrorLine.FindAllStringSubmatch(err.Error(), -1) {
		number, _ := strconv.Atoi(m[1])
		line := ""
		if l := strings.Split(string(text), "\n"); number >= 1 && number <= len(l) {
			line = strings.TrimRight(l[number-1], " \r")
		}
		start := len(line) - len(strings.TrimLeft(line, " \t-"))

		ds.Add(diag.Diagnostic{
			Severity: diag.SeverityLevelError,
			StartPos: token.Position{Filename: name, Line: number, Column: start + 1},
			EndPos:   token.Position{Filename: name, Line: number, Column: max(start+1, len(line))},
			Message:  m[2],
		})
	}
	if ds == nil {
		return textfile.ExplainError(text, true, err)
	}

	if cause := textfile.FindLookAlike(text, true, err); cause != "" && !strings.HasSuffix(cause, ds[0].Message) {
		ds[0].Message += "; " + cause
	}
	return ds
}
