package outline

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
)

const cursor = "‸"

// readAtCursor returns the outline of a text without its cursor, and the cursor's offset.
func readAtCursor(text string) (*File, int) {
	return Read("", strings.Replace(text, cursor, "", 1)), strings.Index(text, cursor)
}

// formatPath returns the names of a block and of the enclosing ones.
func formatPath(block *Statement) string {
	if block.Parent == nil {
		return ""
	}
	return formatPath(block.Parent) + "/" + block.ID()
}

func TestHalfTypedTextKeepsItsBlocks(t *testing.T) {
	f := func(text, wantPath, wantTopLevel string) {
		t.Helper()
		file, offset := readAtCursor(text)

		var topLevel []string
		for _, s := range file.Root.Body {
			topLevel = append(topLevel, s.ID())
		}

		block, _ := file.Locate(offset)
		if path := formatPath(block); path != wantPath || strings.Join(topLevel, " ") != wantTopLevel {
			t.Errorf("%q: the cursor is in %q, and the top level has %q", text, path, topLevel)
		}
	}

	const next = "\nz \"z\" {\n\tw = 1\n}\n"
	f("a \"x\" {\n\tb = [‸\n\tc { }\n}"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\tb = [{k = ‸\n\tc = 1\n}"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\tb = f(‸\n}"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\tb = \"text‸\n}"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\tb = c.‸\n\td = 1\n}"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\t‸\n"+next, "/a.x", "a.x z.z")
	f("a \"x\" {\n\tb {\n\t\t‸\n}"+next, "/a.x/b", "a.x z.z")
	f("a \"x\" {\n\tb {\n\tc {\n\t\t‸\n\t}\n}"+next, "/a.x/c", "a.x z.z")
	f("a \"x\" {\nb {\n‸\n}\n}"+next, "/a.x/b", "a.x z.z")
	f("a.‸"+next, "", "a z.z")
	f("}\n‸"+next, "", "z.z")
	f("a { b = `\r\n}\r\n` }‸"+next, "", "a z.z")
}

func TestOperandAtCursor(t *testing.T) {
	f := func(value, want string) {
		t.Helper()
		file, offset := readAtCursor("a {\n\tb = " + value + "\n}\n")
		_, s := file.Locate(offset)

		got := "none"
		if operand, ok := s.FindOperand(offset); ok {
			got = "<" + file.Text[operand.Start:operand.End] + ">"
		}
		for _, b := range s.ListOpenBrackets(offset) {
			got += fmt.Sprintf(" %c%s%s:%d", "[{(i_"[b.Role], b.Function, b.Key, b.Position)
		}

		if got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}

	f("‸", "<>")
	f("x.‸", "<x.>")
	f("x.‸y.z", "<x.y.z>")
	f("tr‸ue", "<true>")
	f(`"ht‸"`, `<"ht">`)
	f(`"‸`, `<">`)
	f(`"http"‸`, "none")
	f("1‸", "none")
	f("x ‸", "none")
	f("x + ‸", "<>")
	f("[x, ‸]", "<> [:1")
	f("[\n\t\tx,\n\t\t‸\n\t]", "<> [:1")
	f("[{‸}]", "none [:0 {:0")
	f(`[{a = 1, "b" = ‸}]`, "<> [:0 {b:1")
	f("f.g([1, 2], (‸))", "<> (f.g:1 _:0")
	f("x[‸]", "<> i:0")
	f("x[0].‸", "none")
}

func TestCursorInComment(t *testing.T) {
	f := func(text string, want bool) {
		t.Helper()
		if file, offset := readAtCursor(text); file.IsInComment(offset) != want {
			t.Errorf("%q: want %v", text, want)
		}
	}

	f("a = 1 // text ‸\r\n", true)
	f("a = 1 ‸// text\n", false)
	f("/* a\r\n\r\n‸*/", true)
	f("/* a */‸", false)
	f("/* a ‸", true)
	f("/*/‸", true)
	f("// a\n‸", false)
}

func TestPositionsCountUTF16(t *testing.T) {
	const text = "é😀a\r\nb\rc\n"
	file := Read("", text)

	f := func(p Position, offset int) {
		t.Helper()
		if got := file.ToOffset(p); got != offset {
			t.Errorf("%v is at offset %d, want %d", p, got, offset)
		}
	}
	f(Position{0, 1}, 2)
	f(Position{0, 2}, 2) // inside a surrogate pair
	f(Position{0, 3}, 6)
	f(Position{0, 99}, 7)
	f(Position{2, 0}, 11)
	f(Position{99, 0}, len(text))
}

func readExamples(t testing.TB) []string {
	names, err := filepath.Glob("../../examples/*.alloy")
	if err != nil || len(names) == 0 {
		t.Fatalf("no examples: %v", err)
	}

	var texts []string
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(text))
	}
	return texts
}

// The end of each prefix of an example is in the same block as that place in the whole file.
func TestEveryPrefixEndsInTheRightBlock(t *testing.T) {
	for _, text := range readExamples(t) {
		whole := Read("", text)
		for end := range len(text) {
			want, _ := whole.Locate(end)
			got, _ := Read("", text[:end]).Locate(end)
			if formatPath(got) != formatPath(want) {
				t.Fatalf("the end is in %q, want %q:\n%s", formatPath(got), formatPath(want), text[:end])
			}
		}
	}
}

// FuzzRead checks the spans and positions of any text, and compares a valid one with the parser.
func FuzzRead(f *testing.F) {
	for _, text := range readExamples(f) {
		f.Add(text)
	}
	f.Add("\uFEFFa \"é\" { /* 😀 */ b = c.\nd . e[f.g].h\r\ni = {j = k, \"l\" = `\r\n`} }")
	f.Add("a \"{ = \xff ) {{ 'x")

	f.Fuzz(func(t *testing.T, text string) {
		if len(text) > 10_000 {
			return // the parser recurses for each bracket
		}

		file := Read("", text)
		for s := range file.Root.Descendants() {
			checkSpans(t, s)
		}
		for offset := range text {
			checkPosition(t, file, offset)
		}

		tree, err := parser.ParseFile("", []byte(text))
		if err != nil || hasHalfTypedName(file) {
			return
		}
		if got, want := listStatements(file.Root), listParsed(tree.Body); !slices.Equal(got, want) {
			t.Errorf("got\n%s\nthe parser has\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

// hasHalfTypedName reports whether the name of a statement ends in a dot.
func hasHalfTypedName(f *File) bool {
	for s := range f.Root.Descendants() {
		if strings.HasSuffix(f.Text[s.Name.Start:s.Name.End], ".") {
			return true
		}
	}
	return false
}

func checkSpans(t *testing.T, s *Statement) {
	for _, inner := range []Span{s.Span, s.Header(), s.Name.Span} {
		if inner.Start > inner.End || !s.Span.Touches(inner.End) || !s.Parent.Span.Touches(inner.End) {
			t.Fatalf("%s: %v is not in %v and %v", s.ID(), inner, s.Span, s.Parent.Span)
		}
	}
}

func checkPosition(t *testing.T, f *File, offset int) {
	if _, s := f.Locate(offset); s != nil {
		s.FindOperand(offset)
	}

	isInLineBreak := strings.HasSuffix(f.Text[:offset], "\r") && f.Text[offset] == '\n'
	if isInLineBreak || !utf8.ValidString(f.Text) {
		return
	}

	line := f.Text[strings.LastIndexAny(f.Text[:offset], "\r\n")+1 : offset]
	p := f.ToPosition(offset)
	if p.Character != len(utf16.Encode([]rune(line))) || f.ToOffset(p) != offset {
		t.Fatalf("offset %d has the position %v, which is at offset %d", offset, p, f.ToOffset(p))
	}
}

// listStatements has the form of listParsed.
func listStatements(block *Statement) []string {
	var lines []string
	for _, s := range block.Body {
		lines = append(lines, fmt.Sprint(s.Start, " ", s.ID()))
		for _, reference := range s.References {
			lines = append(lines, fmt.Sprint(reference.Start, " -> ", reference.Words[0].Text))
		}

		if s.HasBody {
			lines = append(lines, listStatements(s)...)
			lines = append(lines, fmt.Sprint(s.Inner.End, " }"))
		}
	}
	return lines
}

// listParsed returns the offsets and names of statements, references and the ends of blocks.
func listParsed(body ast.Body) []string {
	var lines identifierLister
	for _, stmt := range body {
		switch s := stmt.(type) {
		case *ast.AttributeStmt:
			lines = append(lines, fmt.Sprint(s.Name.NamePos.Offset(), " ", s.Name.Name))
			ast.Walk(&lines, s.Value)
		case *ast.BlockStmt:
			id := strings.TrimSuffix(s.GetBlockName()+"."+s.Label, ".")
			lines = append(lines, fmt.Sprint(s.NamePos.Offset(), " ", id))
			lines = append(lines, listParsed(s.Body)...)
			lines = append(lines, fmt.Sprint(s.RCurlyPos.Offset(), " }"))
		}
	}
	return lines
}

type identifierLister []string

func (l *identifierLister) Visit(n ast.Node) ast.Visitor {
	if e, ok := n.(*ast.IdentifierExpr); ok {
		*l = append(*l, fmt.Sprint(e.Ident.NamePos.Offset(), " -> ", e.Ident.Name))
	}
	return l
}
