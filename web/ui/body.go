package ui

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/encoding/alloyjson"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A statement is an attribute or a block in the JSON encoding of the configuration language. Values
// that are secret by type or by name are already hidden.
type statement struct {
	Name  string       `json:"name"`
	Type  string       `json:"type"` // attr or block
	Label string       `json:"label"`
	Value literalValue `json:"value"` // of an attribute
	Body  []statement  `json:"body"`  // of a block
}

// encodeStatements converts v, a struct with alloy tags or a map, to statements. hide removes the
// secrets from the encoding.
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

// A bodyView is a list of statements, formatted for a page.
type bodyView struct {
	Attributes []attributeView
	Blocks     []blockView
	Tables     []blockTable
}

// assignIDs sets the IDs of all values and tables. The IDs consist of prefix and names, so they stay
// the same when statements with other names appear. Blocks that share a name are numbered.
func (b bodyView) assignIDs(prefix string) {
	join := func(parent, name string) string { return parent + pathSeparator + url.PathEscape(name) }

	for i, a := range b.Attributes {
		b.Attributes[i].ID = join(prefix, a.Name)
	}
	for _, block := range b.Blocks {
		block.Body.assignIDs(join(prefix, block.Name))
	}
	for i := range b.Tables {
		table := &b.Tables[i]
		table.ID = join(prefix, table.Name)
		for n, row := range table.Rows {
			bodyView{Attributes: row}.assignIDs(join(table.ID, strconv.Itoa(n)))
		}
	}
}

// An attributeView is a name with a value, printed as in a configuration.
type attributeView struct {
	ID       string // of its HTML element
	Name     string
	Text     string
	IsString bool         // Text is a string without quotes
	IsPlain  bool         // Text is not coloured
	Summary  string       // shown while a long value is collapsed; "" for a short one
	Download string       // URL of the full value; "" if Text is complete
	Capsules []capsuleRef // if present, shown instead of Text
}

// componentAPIPrefix is the path below which components serve their own handlers.
const componentAPIPrefix = "/api/v0/component/"

// Link returns the value if it is a path served by a component, and otherwise "".
func (a attributeView) Link() string {
	path := strings.Trim(a.Text, `"`)
	if strings.HasPrefix(path, componentAPIPrefix) && !strings.ContainsAny(path, " \n\"") {
		return path
	}
	return ""
}

// A blockView is a block that is not shown in a table, because it has nested blocks or is the only
// one with its name.
type blockView struct {
	Name string
	Body bodyView
}

// A blockTable shows blocks that share a name and contain only attributes, one per row.
type blockTable struct {
	ID      string // of its HTML element
	Name    string
	Columns []string
	Rows    [][]attributeView
	Left    int // rows that are not shown
}

const (
	foldedBytes   = 240  // longer values are collapsed
	shownBytes    = 8000 // longer values are truncated and offered for download
	shownBlocks   = 100  // per block name and body
	colouredRows  = 20   // a longer table has no colours, which would double its elements
	pathSeparator = "/"
)

// A bodyPrinter converts statements to a bodyView.
type bodyPrinter struct {
	download func(path string) string // returns the URL of the value at path; see findValue
	lengths  map[string]int           // original lengths of truncated lists, by name
	capsules map[string][]capsuleRef  // references to show for capsules, by attribute name
}

// formatBody formats the statements located at path.
func (p bodyPrinter) formatBody(list []statement, path string) bodyView {
	var out bodyView
	groups := map[string][]int{} // indices of blocks by name
	var names []string
	for i, s := range list {
		if s.Type == "attr" {
			a := p.formatAttribute(s, path+pathSeparator+strconv.Itoa(i))
			if n := p.lengths[s.Name]; n > 0 {
				a.Text = strings.TrimSuffix(a.Text, " …") + " …"
				a.Summary = plural(n, "item")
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

// addBlocks adds the blocks at indices, which share a name, to out.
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

		body := within.formatBody(list[i].Body, path+pathSeparator+strconv.Itoa(i))
		out.Blocks = append(out.Blocks, blockView{name, body})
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
			cell := p.formatCell(s, at)
			cell.IsPlain = len(indices) > colouredRows
			row[slices.Index(t.Columns, s.Name)] = cell
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// formatAttribute formats s, located at path, with a multi-line value.
func (p bodyPrinter) formatAttribute(s statement, path string) attributeView {
	return p.truncateValue(s, s.Value.Text(shownBytes), path)
}

// formatCell formats s, located at path, with a single-line value.
func (p bodyPrinter) formatCell(s statement, path string) attributeView {
	return p.truncateValue(s, s.Value.Line(shownBytes), path)
}

// truncateValue returns the view of s, with text collapsed or truncated if it is long.
func (p bodyPrinter) truncateValue(s statement, text, path string) attributeView {
	a := attributeView{Name: s.Name, Text: text, IsString: s.Value.Type == "string"}
	if len(text) > shownBytes {
		a.Text = strings.ToValidUTF8(text[:shownBytes], "") + " …"
		a.Download = p.download(path)
	}
	if len(a.Text) > foldedBytes {
		a.Summary = s.Value.Summary()
	}
	return a
}

// findValue returns the value at a path that formatBody generated for a download link.
func findValue(list []statement, path []string) (literalValue, bool) {
	if len(path) == 0 {
		return literalValue{}, false
	}

	i, err := strconv.Atoi(path[0])
	switch {
	case err != nil || i < 0 || i >= len(list):
		return literalValue{}, false
	case list[i].Type == "attr":
		return list[i].Value, len(path) == 1
	}
	return findValue(list[i].Body, path[1:])
}
