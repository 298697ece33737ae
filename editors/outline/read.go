package outline

import (
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/token"
)

// Read returns the outline of any text.
func Read(name, text string) *File {
	f := &File{Name: name, Text: text, lines: findLines(text)}
	whole := Span{0, len(text)}
	f.Root = &Statement{Span: whole, File: f, HasBody: true, Inner: whole}
	f.tokens, f.comments = scanTokens(text)

	r := reader{file: f, tokens: f.tokens, block: f.Root}
	for _, t := range r.tokens {
		switch t.Kind {
		case token.LCURLY:
			r.missingBraces++
		case token.RCURLY:
			r.missingBraces--
		}
	}

	r.readStatements()
	return f
}

// A reader divides tokens into statements. The open blocks are its stack of braces.
type reader struct {
	file   *File
	tokens []Token
	next   int        // index of the next token
	block  *Statement // the innermost open block

	missingBraces int // closing braces that the text lacks, and whose place is still to be guessed
}

func (r *reader) peek() Token { return r.tokens[r.next] }

func (r *reader) readStatements() {
	for {
		switch t := r.peek(); t.Kind {
		case token.EOF:
			for r.block.Parent != nil {
				r.closeBlock(t.Span)
			}
			return
		case token.IDENT, token.LCURLY:
			r.closeOutdentedBlocks(t)
			r.readStatement()
		case token.RCURLY:
			r.closeOutdentedBlocks(t)
			r.closeBlock(t.Span)
			r.next++
		default:
			r.next++
		}
	}
}

// closeBlock ends the innermost block with a brace, which is empty if the text lacks it.
func (r *reader) closeBlock(brace Span) {
	if r.block.Parent == nil {
		return
	}

	r.block.Inner.End = brace.Start
	r.block.End = brace.End
	r.block = r.block.Parent
}

// closeOutdentedBlocks guesses the places of missing braces. It ends the blocks that t, by its
// indentation, is not part of.
func (r *reader) closeOutdentedBlocks(t Token) {
	for r.missingBraces > 0 && r.block.Parent != nil && r.startsLine(t) {
		depth := len(r.file.Indentation(t.Start)) - len(r.file.Indentation(r.block.Start))
		endsBlock := depth == 0 && t.Kind == token.IDENT && r.startsBlock(r.next)
		if depth >= 0 && !endsBlock {
			return
		}

		end := r.findPreviousLineEnd()
		r.closeBlock(Span{end, end})
		r.missingBraces--
	}
}

// readStatement reads an argument, or a block up to its opening brace.
func (r *reader) readStatement() {
	s := &Statement{File: r.file, Parent: r.block}
	s.Name = r.readName()
	s.Span = s.Name.Span
	r.block.Body = append(r.block.Body, s)

	if r.peek().Kind == token.STRING {
		s.Label = r.file.trimQuotes(r.peek())
		s.End = r.peek().End
		r.next++
	}
	s.Inner = Span{s.End, s.End}

	switch t := r.peek(); t.Kind {
	case token.ASSIGN:
		r.next++
		s.IsArgument = true
		s.End = t.End
		s.Inner.Start = t.End
		r.readValue(s)
	case token.LCURLY:
		r.next++
		s.HasBody = true
		s.Inner.Start = t.End
		r.block = s
	}
}

// readName reads a name, which is empty unless the next token is an identifier.
func (r *reader) readName() Name {
	n := Name{Span: Span{r.peek().Start, r.peek().Start}}

	var texts []string
	for r.peek().Kind == token.IDENT {
		w := Word{r.peek().Span, r.file.Text[r.peek().Start:r.peek().End]}
		n.Words = append(n.Words, w)
		n.End = w.End
		texts = append(texts, w.Text)
		r.next++

		if r.peek().Kind != token.DOT {
			break
		}
		n.End = r.peek().End
		r.next++

		if r.startsLine(r.peek()) && (r.startsArgument(r.next) || r.startsBlock(r.next)) {
			break
		}
	}

	n.Text = strings.Join(texts, ".")
	return n
}

// readValue reads the tokens of an argument up to the end of its line. If a bracket is not closed,
// it stops at the next statement or at the end of the block.
func (r *reader) readValue(s *Statement) {
	first := r.next
	var open []token.Token // the closing brackets that are due

	for !r.endsValue(open) {
		t := r.peek()
		isReference := t.Kind == token.IDENT && r.tokens[r.next-1].Kind != token.DOT && !r.startsArgument(r.next)
		if isReference {
			s.References = append(s.References, r.readName())
			continue
		}

		if isOpening(t.Kind) {
			open = append(open, closingBrackets[t.Kind])
		} else if i := findLast(open, t.Kind); i >= 0 {
			r.abandonBrackets(open[i+1:])
			open = open[:i]
		}
		r.next++
	}
	r.abandonBrackets(open)

	s.value = r.tokens[first:r.next]
	s.End = r.tokens[r.next-1].End
	s.Inner.End = r.peek().Start
	if r.peek().Kind == token.IDENT {
		s.Inner.End = r.findPreviousLineEnd()
	}
}

// endsValue reports whether the next token is not part of a value in which some brackets are open.
func (r *reader) endsValue(open []token.Token) bool {
	switch t := r.peek(); t.Kind {
	case token.EOF:
		return true
	case token.TERMINATOR:
		return len(open) == 0
	case token.RCURLY:
		return !slices.Contains(open, token.RCURLY)
	case token.IDENT:
		isInObject := len(open) > 0 && open[len(open)-1] == token.RCURLY
		startsArgument := !isInObject && r.startsArgument(r.next)
		return (startsArgument || r.startsBlock(r.next)) && r.startsLine(t)
	}
	return false
}

// abandonBrackets records that a value lacks these closing brackets, so no block lacks them.
func (r *reader) abandonBrackets(missing []token.Token) {
	for _, kind := range missing {
		if kind == token.RCURLY {
			r.missingBraces--
		}
	}
}

// startsArgument reports whether token i is followed by =.
func (r *reader) startsArgument(i int) bool {
	return r.tokens[i].Kind == token.IDENT && r.tokens[i+1].Kind == token.ASSIGN
}

// startsBlock reports whether the tokens from i on are a name, an optional label and a brace.
func (r *reader) startsBlock(i int) bool {
	for r.tokens[i].Kind == token.IDENT && r.tokens[i+1].Kind == token.DOT {
		i += 2
	}
	if r.tokens[i].Kind != token.IDENT {
		return false
	}

	if r.tokens[i+1].Kind == token.STRING {
		i++
	}
	return r.tokens[i+1].Kind == token.LCURLY
}

func (r *reader) startsLine(t Token) bool {
	return r.file.findLineStart(t.Start)+len(r.file.Indentation(t.Start)) == t.Start
}

// findPreviousLineEnd returns the offset of the line break before the next token, unless that is
// part of the previous one.
func (r *reader) findPreviousLineEnd() int {
	lineBreak := r.file.findLineStart(r.peek().Start) - 1
	return max(lineBreak, r.tokens[r.next-1].End)
}

func findLast(kinds []token.Token, kind token.Token) int {
	for i, k := range slices.Backward(kinds) {
		if k == kind {
			return i
		}
	}
	return -1
}
