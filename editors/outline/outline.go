// Package outline finds the blocks, arguments and references of a configuration that is being typed.
//
// The parser returns no tree after an error, and most states of a file in an editor have one. This
// package therefore only matches the brackets among the scanner's tokens. It has no grammar of
// expressions, and reports no errors. If a brace is missing, the indentation decides.
//
// Invariant: for a file that parses, the statements and their names are those of the parser. The
// exception is a block whose name continues on a second line: that is read as a half-typed name
// above another block.
//
// Invariant: a File is immutable.
package outline

import (
	"iter"
	"slices"
	"sort"
	"strings"
)

// A Span is a range of byte offsets. End is exclusive.
type Span struct{ Start, End int }

// Touches reports whether a cursor at offset is inside s or at one of its ends.
func (s Span) Touches(offset int) bool { return s.Start <= offset && offset <= s.End }

// A Word is an identifier, or a label without its quotes.
type Word struct {
	Span
	Text string
}

// A Name is a sequence of identifiers with dots between them. Its span includes a dot at its end.
type Name struct {
	Span
	Text  string // without spaces, and without a dot at the end
	Words []Word
}

// Prefix returns the text of the first n words.
func (n Name) Prefix(words int) string {
	length := words - 1
	for _, w := range n.Words[:words] {
		length += len(w.Text)
	}
	return n.Text[:length]
}

// A File is the outline of a text.
type File struct {
	Name string
	Text string
	Root *Statement // a block without a name, whose body is the whole file

	tokens   []Token
	comments []Token
	lines    []int // the offset of each line
}

// A Statement is an argument or a block. A name that has neither = nor { after it counts as a block
// without a body.
type Statement struct {
	Span
	File   *File
	Parent *Statement // nil for the root
	Name   Name
	Label  Word

	IsArgument bool
	HasBody    bool
	Inner      Span         // the text between the braces, or the place of the value
	Body       []*Statement // of a block
	References []Name       // the names in a value, including functions but not the keys of objects

	value []Token
}

// ID returns the name and the label, joined by a dot.
func (s *Statement) ID() string {
	if s.Label.Text == "" {
		return s.Name.Text
	}
	return s.Name.Text + "." + s.Label.Text
}

// Header returns the span of the name and the label.
func (s *Statement) Header() Span {
	if s.Label.Text == "" {
		return s.Name.Span
	}
	return Span{s.Name.Start, min(s.Label.End+1, s.End)}
}

// Find returns the first statement with that name in the body of s, or nil.
func (s *Statement) Find(name string) *Statement {
	i := slices.IndexFunc(s.Body, func(inner *Statement) bool { return inner.Name.Text == name })
	if i < 0 {
		return nil
	}
	return s.Body[i]
}

// Value returns the text of an argument's value. It is empty if s is nil.
func (s *Statement) Value() string {
	if s == nil || len(s.value) == 0 {
		return ""
	}
	return s.File.Text[s.value[0].Start:s.End]
}

// Descendants returns all statements in s, in the order of the text.
func (s *Statement) Descendants() iter.Seq[*Statement] {
	return func(yield func(*Statement) bool) { s.walk(yield) }
}

func (s *Statement) walk(yield func(*Statement) bool) bool {
	for _, inner := range s.Body {
		if !yield(inner) || !inner.walk(yield) {
			return false
		}
	}
	return true
}

// Locate returns the innermost block whose braces enclose offset, and the statement in that block
// at offset. The block is the root if there is no other, and the statement may be nil.
func (f *File) Locate(offset int) (block, statement *Statement) {
	block = f.Root
	for {
		following := sort.Search(len(block.Body), func(i int) bool { return block.Body[i].Start > offset })
		if following == 0 {
			return block, nil
		}

		s := block.Body[following-1]
		switch {
		case s.HasBody && s.Inner.Touches(offset):
			block = s
		case s.Touches(offset), s.Inner.Touches(offset):
			return block, s
		default:
			return block, nil
		}
	}
}

// IsInComment reports whether a character that is typed at offset becomes part of a comment.
func (f *File) IsInComment(offset int) bool {
	return slices.ContainsFunc(f.comments, func(c Token) bool {
		hasEndMark := strings.HasPrefix(f.Text[c.Start:], "/*") && !f.isUnclosed(c)
		if hasEndMark {
			return c.Start < offset && offset < c.End
		}
		return c.Start < offset && offset <= c.End
	})
}

// FindUnclosedText returns the offset of a raw string or a comment that takes the rest of the file.
func (f *File) FindUnclosedText() (int, bool) {
	for _, t := range slices.Concat(f.comments, f.tokens) {
		if f.isUnclosed(t) {
			return t.Start, true
		}
	}
	return 0, false
}

// isUnclosed reports whether t is a raw string or a block comment without its end.
func (f *File) isUnclosed(t Token) bool {
	text := f.Text[t.Start:t.End]
	if rest, ok := strings.CutPrefix(text, "`"); ok {
		return !strings.HasSuffix(rest, "`")
	}

	rest, ok := strings.CutPrefix(text, "/*")
	return ok && !strings.HasSuffix(rest, "*/")
}
