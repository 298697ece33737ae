package assist

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A Completion lists the texts that may replace a span, the most likely first. Editors filter them
// by the text in the span, but some only by the part after the last dot.
type Completion struct {
	outline.Span
	Items []Item

	IsFiltered bool // only the items that start with the text up to that dot are listed
}

// An Item is one choice of a Completion.
type Item struct {
	Label  string
	Kind   ItemKind
	Detail string // such as the type
	Help   string // in Markdown

	Text    string // further lines lack the indentation of the first
	Snippet string // Text with tab stops; empty if it has none
}

// An ItemKind classifies an Item.
type ItemKind uint8

// Kinds of items.
const (
	ComponentItem ItemKind = iota
	BlockItem
	ArgumentItem
	ValueItem
	ReferenceItem
	FunctionItem
)

func (i *Item) setText(s *snippet) {
	i.Text = s.plain.String()
	if s.stops > 0 {
		i.Snippet = s.withStops.String()
	}
}

func (i *Item) endLine() {
	i.Text += "\n"
	if i.Snippet != "" {
		i.Snippet += "\n"
	}
}

func (i *Item) keepName() {
	i.Text = i.Label
	i.Snippet = ""
}

// Complete returns the choices at an offset of an open file.
func (w Workspace) Complete(f *outline.File, offset int) Completion {
	c := w.newResolver().complete(f, offset)

	typed := f.Text[c.Start:offset]
	namespace := typed[:strings.LastIndexByte(typed, '.')+1]
	isOutside := func(i Item) bool { return !strings.HasPrefix(i.Label, namespace) }

	// If no item remains, the namespace may be abbreviated.
	if inside := slices.DeleteFunc(slices.Clone(c.Items), isOutside); namespace != "" && len(inside) > 0 {
		c.Items = inside
		c.IsFiltered = true
	}
	return c
}

func (r *resolver) complete(f *outline.File, offset int) Completion {
	c := Completion{Start: offset, End: offset}
	if f.IsInComment(offset) {
		return c
	}

	block, current := f.Locate(offset)
	switch {
	case current == nil:
	case current.IsArgument && current.Inner.Touches(offset):
		return r.completeValue(current, offset)
	case current.Name.Touches(offset):
		c.Span = current.Name.Span
	default:
		return c
	}

	if hasModule(block) {
		c.Items = r.listTypeItems(block)
	} else {
		c.Items = r.listFieldItems(block, current)
	}
	if current == nil || current.End == current.Name.End {
		return c
	}

	// A statement that has more than its name keeps the rest. If the text after the cursor is a
	// whole name, a new statement is being typed before it.
	following := f.Text[offset:c.End]
	isBeforeStatement := slices.ContainsFunc(c.Items, func(i Item) bool { return i.Label == following })
	for i := range c.Items {
		if isBeforeStatement {
			c.Items[i].endLine()
		} else {
			c.Items[i].keepName()
		}
	}

	if isBeforeStatement {
		c.End = offset
	}
	return c
}

// listTypeItems returns the types that the module in a block may contain, the declared ones first.
func (r *resolver) listTypeItems(block *outline.Statement) []Item {
	m := r.loadModule(block)

	var items []Item
	declares := r.listDeclares(m)
	for _, name := range slices.Sorted(maps.Keys(declares)) {
		isRecursive := declares[name].File == block.File && declares[name].Touches(block.Start)
		if block.Parent == nil || !isRecursive {
			items = append(items, newDeclaredItem(m, name, declares[name]))
		}
	}

	for _, name := range r.lang.names {
		t := r.lang.types[name]
		if t.isAllowedIn(m) && !t.IsMissing {
			items = append(items, r.newTypeItem(m, t))
		}
	}
	return items
}

func newDeclaredItem(m *module, name string, declare *outline.Statement) Item {
	var body []skeleton
	for _, f := range listDeclared(declare, "argument") {
		if f.IsRequired {
			body = append(body, skeleton{Field: f})
		}
	}

	var s snippet
	s.writeBlock(name, m.findFreeLabel(name), body, "")

	item := Item{Label: name, Kind: ComponentItem, Detail: "declared type", Help: describeDeclare(declare)}
	item.setText(&s)
	return item
}

func (r *resolver) newTypeItem(m *module, t blockType) Item {
	item := Item{Label: t.Name, Kind: BlockItem}
	item.Help, _ = r.lang.help.DescribeBlock(t.Name)
	if t.role == graph.Component {
		item.Kind = ComponentItem
	}
	if t.Stability < component.GenerallyAvailable {
		item.Detail = t.Stability.String()
	}

	label := ""
	if t.role != graph.Config {
		label = m.findFreeLabel(t.Name)
	}

	var s snippet
	s.writeBlock(t.Name, label, r.lang.listSkeletons(t.Arguments(), t.Name, nil), "")
	item.setText(&s)
	return item
}

// listDeclares returns the declare blocks that m can instantiate, by the names of their types.
func (r *resolver) listDeclares(m *module) map[string]*outline.Statement {
	if m == nil {
		return map[string]*outline.Statement{}
	}

	declares := r.listDeclares(m.parent)
	maps.Copy(declares, m.declares)
	for label, block := range m.imports {
		for name, declare := range r.loadLibrary(block).declares {
			declares[label+"."+name] = declare
		}
	}

	delete(declares, "") // its label is still to be typed
	return declares
}

const defaultLabel = "default"

// findFreeLabel returns a label that no block of that type has.
func (m *module) findFreeLabel(typeName string) string {
	label := defaultLabel
	for n := 2; m.findByID(typeName+"."+label) != nil; n++ {
		label = fmt.Sprintf("%s_%d", defaultLabel, n)
	}
	return label
}

// listFieldItems returns the arguments and blocks that a block may still get, the required ones
// first. current is the statement that is being typed, or nil.
func (r *resolver) listFieldItems(block, current *outline.Statement) []Item {
	isSet := map[string]bool{}
	for _, s := range block.Body {
		if s != current {
			isSet[s.Name.Text] = true
		}
	}

	var required, optional []Item
	for _, f := range r.listFields(block) {
		switch {
		case isSet[f.Name] && !f.IsRepeatable:
		case f.IsRequired:
			required = append(required, r.newFieldItem(block, f))
		default:
			optional = append(optional, r.newFieldItem(block, f))
		}
	}
	return append(required, optional...)
}

func (r *resolver) newFieldItem(block *outline.Statement, f graph.Field) Item {
	entry := r.describeField(block, f.Name)
	item := Item{Label: f.Name, Kind: ArgumentItem, Detail: formatType(f), Help: entry.Meaning}

	var s snippet
	if f.IsBlock {
		item.Kind = BlockItem
		owner, path := findPath(block, f.Name)
		s.writeNestedBlock(r.lang.newSkeleton(f, owner, path), "")
	} else {
		s.write(f.Name + " = ")
		s.writeValue(f.Type, entry.Default)
	}
	item.setText(&s)
	return item
}

// IndentText returns the text of an item for a line with that indentation. Editors indent only
// snippets themselves.
func (i Item) IndentText(indentation string) string {
	return strings.ReplaceAll(i.Text, "\n", "\n"+indentation)
}
