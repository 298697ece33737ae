// Package configdiff compares two configurations as they are written, argument by argument.
// It evaluates nothing.
package configdiff

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/printer"
	"github.com/pmezard/go-difflib/difflib"
)

// A Block is the text of a configuration, or of a block in it, without layout and comments.
type Block struct {
	Name       string            `json:"name,omitempty"` // with its label, as in the ID of a component
	Label      string            `json:"label,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Blocks     []Block           `json:"blocks,omitempty"`
}

// Parse returns the blocks of all files that have valid syntax. Their secrets must be masked already.
func Parse(files map[string][]byte) Block {
	var body ast.Body
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !utf8.Valid(files[name]) {
			continue // the parser would keep an error for each byte
		}
		if file, err := parser.ParseFile(name, files[name]); err == nil {
			body = append(body, file.Body...)
		}
	}
	return convertBody("", body)
}

func convertBody(name string, body ast.Body) Block {
	b := Block{Name: name, Attributes: map[string]string{}}
	for _, statement := range body {
		switch s := statement.(type) {
		case *ast.AttributeStmt:
			b.Attributes[s.Name.Name] = formatValue(s.Value)
		case *ast.BlockStmt:
			inner := convertBody(strings.TrimSuffix(s.GetBlockName()+"."+s.Label, "."), s.Body)
			inner.Label = s.Label
			b.Blocks = append(b.Blocks, inner)
		}
	}

	// The order matters only among blocks with one name, and among stages.
	slices.SortStableFunc(b.Blocks, func(a, b Block) int { return cmp.Compare(a.findGroup(), b.findGroup()) })
	return b
}

func (b Block) findGroup() string {
	if strings.HasPrefix(b.Name, "stage.") {
		return "stage"
	}
	return b.Name
}

// layout matches a string, or else the spaces and commas that depend on line breaks.
var layout = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|` + "`[^`]*`" + `|[\[{(]\s+|,?\s+[\]})]|\s+`)

// mask matches a masked secret, which has the length of the secret.
var mask = regexp.MustCompile(`\*{3,}`)

func formatValue(value ast.Expr) string {
	var text strings.Builder
	_ = printer.Fprint(&text, value)

	return layout.ReplaceAllStringFunc(text.String(), func(match string) string {
		if match[0] == '"' || match[0] == '`' {
			return mask.ReplaceAllString(match, "***")
		}
		return cmp.Or(strings.Trim(match, ", \t\n"), " ")
	})
}

// String returns the block on one line.
func (b Block) String() string { return b.Name + " " + b.formatBody() }

func (b Block) formatBody() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(b.Attributes)) {
		parts = append(parts, name+" = "+b.Attributes[name])
	}
	for _, inner := range b.Blocks {
		parts = append(parts, inner.String())
	}
	return "{ " + strings.Join(parts, "; ") + " }"
}

// FormatSource returns the body of the block in the configuration language.
func (b Block) FormatSource() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(b.Attributes)) {
		fmt.Fprintf(&text, "%s = %s\n", name, b.Attributes[name])
	}

	for _, inner := range b.Blocks {
		header := inner.Name
		if inner.Label != "" {
			header = fmt.Sprintf("%s %q", strings.TrimSuffix(inner.Name, "."+inner.Label), inner.Label)
		}
		fmt.Fprintf(&text, "%s {\n%s}\n", header, inner.FormatSource())
	}
	return text.String()
}

// A Change is an argument or a block that differs. A value is empty where it is not set.
type Change struct {
	Component string `json:"component"`
	Argument  string `json:"argument,omitempty"` // such as "rule 2 > regex"; empty: the whole component
	Before    string `json:"before,omitempty"`
	After     string `json:"after,omitempty"`
}

// Compare returns the differences between two results of Parse.
func Compare(before, after Block) []Change {
	c := comparison{changes: []Change{}}
	c.compareBlocks(nil, before, after)
	return c.changes
}

type comparison struct{ changes []Change }

func (c *comparison) add(path []string, before, after string) {
	c.changes = append(c.changes, Change{
		Component: path[0],
		Argument:  strings.Join(path[1:], " > "),
		Before:    before,
		After:     after,
	})
}

func (c *comparison) compareBlocks(path []string, before, after Block) {
	path = slices.Clip(path)

	names := slices.AppendSeq(slices.Collect(maps.Keys(before.Attributes)), maps.Keys(after.Attributes))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if a, b := before.Attributes[name], after.Attributes[name]; a != b {
			c.add(append(path, name), a, b)
		}
	}

	// Equal blocks are aligned first, so that an inserted rule does not change all later ones.
	for _, op := range difflib.NewMatcher(before.listTexts(), after.listTexts()).GetOpCodes() {
		if op.Tag == 'e' {
			continue
		}

		for i, j := op.I1, op.J1; i < op.I2 || j < op.J2; {
			hasOldName := func(b Block) bool { return b.Name == before.Blocks[i].Name }
			switch {
			case i < op.I2 && j < op.J2 && hasOldName(after.Blocks[j]):
				c.compareBlocks(append(path, after.nameInner(j)), before.Blocks[i], after.Blocks[j])
				i++
				j++
			case i < op.I2 && !slices.ContainsFunc(after.Blocks[j:op.J2], hasOldName):
				c.add(append(path, before.nameInner(i)), before.Blocks[i].formatBody(), "")
				i++
			default:
				c.add(append(path, after.nameInner(j)), "", after.Blocks[j].formatBody())
				j++
			}
		}
	}
}

func (b Block) listTexts() (texts []string) {
	for _, inner := range b.Blocks {
		texts = append(texts, inner.String())
	}
	return texts
}

// nameInner returns the name of an inner block, with its position if its group has several.
func (b Block) nameInner(i int) string {
	group := b.Blocks[i].findGroup()
	first := slices.IndexFunc(b.Blocks, func(other Block) bool { return other.findGroup() == group })
	isLast := i+1 == len(b.Blocks) || b.Blocks[i+1].findGroup() != group
	if first == i && isLast {
		return b.Blocks[i].Name
	}
	return fmt.Sprintf("%s %d", b.Blocks[i].Name, i-first+1)
}
