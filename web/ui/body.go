package ui

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/encoding/alloyjson"

	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/literal"
)

// A statement is an attribute or a block, as the encoder of the configuration
// language has it. Values of secret types are hidden there, and those of fields
// that are secret by name.
type statement struct {
	Name  string        `json:"name"`
	Type  string        `json:"type"` // attr or block
	Label string        `json:"label"`
	Value literal.Value `json:"value"` // of an attribute
	Body  []statement   `json:"body"`  // of a block
}

// encodeStatements returns what v, a struct with alloy tags or a map, says. hide removes the secrets
// from its encoding.
func encodeStatements(v any, hide func([]byte) ([]byte, error)) ([]statement, error) {
	if v == nil {
		return nil, nil
	}
	text, err := alloyjson.MarshalBody(v)
	if err != nil {
		return nil, fmt.Errorf("encode body: %w", err)
	}
	if text, err = hide(text); err != nil {
		return nil, fmt.Errorf("hide secrets of encoded body: %w", err)
	}
	var list []statement
	if err := json.Unmarshal([]byte(status.HidePasswords(string(text))), &list); err != nil {
		return nil, fmt.Errorf("read encoded body: %w", err)
	}
	return list, nil
}

// A bodyView is statements as a page shows them.
type bodyView struct {
	Attributes []attributeView
	Blocks     []blockView
	Tables     []blockTable
}

// An attributeView is a name with a value, printed as in a configuration.
type attributeView struct {
	Name     string
	Text     string
	Summary  string       // of a value that is folded; "": it is short
	Download string       // URL of the whole value; "": Text is whole
	Capsules []capsuleRef // what is shown in place of Text, if there are any
}

// componentAPIPrefix is where components answer for themselves.
const componentAPIPrefix = "/api/v0/component/"

// Link is where the value leads, if it is a path at which a component answers.
func (a attributeView) Link() string {
	if path := strings.Trim(a.Text, `"`); strings.HasPrefix(path, componentAPIPrefix) && !strings.ContainsAny(path, " \n\"") {
		return path
	}
	return ""
}

// A blockView is one with blocks in it, or one that is alone.
type blockView struct {
	Name string
	Body bodyView
}

// A blockTable is blocks of one name that hold only attributes: a row each.
type blockTable struct {
	Name    string
	Columns []string
	Rows    [][]attributeView
	Left    int // rows that are not shown
}

const (
	foldedBytes   = 240  // a longer value is folded
	shownBytes    = 8000 // of a value; the rest is for download
	shownBlocks   = 100  // of one name in one body
	pathSeparator = "/"
)

// A bodyPrinter makes bodies of statements.
type bodyPrinter struct {
	download func(path string) string // URL of the value that find returns for path
	lengths  map[string]int           // how long lists were that an excerpt has cut, by name
	capsules map[string][]capsuleRef  // what stands for capsules, by name
}

// formatBody returns the body of list, which is at path.
func (p bodyPrinter) formatBody(list []statement, path string) bodyView {
	var out bodyView
	groups := map[string][]int{} // indices of blocks by name
	var names []string
	for i, s := range list {
		if s.Type == "attr" {
			a := p.formatAttribute(s, path+pathSeparator+strconv.Itoa(i))
			if n := p.lengths[s.Name]; n > 0 {
				a.Text, a.Summary = strings.TrimSuffix(a.Text, " …")+" …", plural(n, "item")
				a.Download = p.download(path + pathSeparator + strconv.Itoa(i))
			}
			a.Capsules = p.capsules[s.Name]
			out.Attributes = append(out.Attributes, a)
			continue
		}
		if groups[s.Name] == nil {
			names = append(names, s.Name)
		}
		groups[s.Name] = append(groups[s.Name], i)
	}
	for _, name := range names {
		p.addBlocks(&out, list, groups[name], path)
	}
	return out
}

// addBlocks adds the blocks at indices, which have one name, to out.
func (p bodyPrinter) addBlocks(out *bodyView, list []statement, indices []int, path string) {
	shown := indices[:min(len(indices), shownBlocks)]
	left := max(len(indices), p.lengths[list[indices[0]].Name]) - len(shown)
	nested := slices.ContainsFunc(shown, func(i int) bool {
		return slices.ContainsFunc(list[i].Body, func(s statement) bool { return s.Type == "block" })
	})
	if len(indices) > 1 && !nested {
		t := p.formatTable(list, shown, path)
		t.Left = left
		out.Tables = append(out.Tables, t)
		return
	}
	within := bodyPrinter{download: p.download}
	for n, i := range shown {
		name := list[i].Name
		if list[i].Label != "" {
			name += " " + strconv.Quote(list[i].Label)
		}
		if len(indices) > 1 {
			name = fmt.Sprintf("%s %d of %d", name, n+1, len(shown)+left)
		}
		out.Blocks = append(out.Blocks, blockView{name, within.formatBody(list[i].Body, path+pathSeparator+strconv.Itoa(i))})
	}
}

// formatTable returns the blocks at indices as rows.
func (p bodyPrinter) formatTable(list []statement, indices []int, path string) blockTable {
	t := blockTable{Name: list[indices[0]].Name}
	for _, i := range indices {
		for _, s := range list[i].Body {
			if !slices.Contains(t.Columns, s.Name) {
				t.Columns = append(t.Columns, s.Name)
			}
		}
	}
	for _, i := range indices {
		row := make([]attributeView, len(t.Columns))
		for j, s := range list[i].Body {
			at := strings.Join([]string{path, strconv.Itoa(i), strconv.Itoa(j)}, pathSeparator)
			row[slices.Index(t.Columns, s.Name)] = p.formatCell(s, at)
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// formatAttribute returns s, which is at path, with its value on lines of its own.
func (p bodyPrinter) formatAttribute(s statement, path string) attributeView {
	return p.truncateValue(s, s.Value.Text(shownBytes), path)
}

// formatCell returns s, which is at path, with its value on one line.
func (p bodyPrinter) formatCell(s statement, path string) attributeView {
	return p.truncateValue(s, s.Value.Line(shownBytes), path)
}

// truncateValue returns s with as much of its text as pages show.
func (p bodyPrinter) truncateValue(s statement, text, path string) attributeView {
	a := attributeView{Name: s.Name, Text: text}
	if len(text) > shownBytes {
		a.Text = strings.ToValidUTF8(text[:shownBytes], "") + " …"
		a.Download = p.download(path)
	}
	if len(a.Text) > foldedBytes {
		a.Summary = s.Value.Summary()
	}
	return a
}

// findValue returns the value at path, which print has given to download.
func findValue(list []statement, path []string) (literal.Value, bool) {
	if len(path) == 0 {
		return literal.Value{}, false
	}
	i, err := strconv.Atoi(path[0])
	switch {
	case err != nil || i < 0 || i >= len(list):
		return literal.Value{}, false
	case list[i].Type == "attr":
		return list[i].Value, len(path) == 1
	}
	return findValue(list[i].Body, path[1:])
}
