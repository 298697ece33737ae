package assist

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/token"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/web/manual"
)

// A valueCompleter lists the choices at one place in the value of an argument.
type valueCompleter struct {
	*inferrer
	argument *outline.Statement
	brackets []outline.Bracket // the open brackets at the place
	expected expectation

	forms map[reflect.Type]form // the results of findForm for built-in exports
}

// A form is the way in which a reference fits a place.
type form uint8

const (
	noForm form = iota
	plainForm
	inListForm  // [reference]
	withKeyForm // reference["key"]
)

func (r *resolver) completeValue(argument *outline.Statement, offset int) Completion {
	operand, ok := argument.FindOperand(offset)
	c := Completion{Span: operand.Span}
	if !ok {
		return c
	}

	v := valueCompleter{
		inferrer: newInferrer(r),
		argument: argument,
		brackets: argument.ListOpenBrackets(operand.Start),
		forms:    map[reflect.Type]form{},
	}
	v.expected = v.expectAt(argument, operand.Start)

	c.Items = v.listAllowedValues()
	if operand.Kind != token.STRING {
		hasArguments := strings.HasPrefix(argument.File.Text[operand.End:], "(")
		c.Items = slices.Concat(c.Items, v.listReferences(operand.Span), v.listVariables(), v.listFunctions(hasArguments))
	}
	return c
}

// listAllowedValues returns the values of an enumeration or a boolean, or the names of labels.
func (v *valueCompleter) listAllowedValues() []Item {
	field, ok := v.findField(v.argument)
	if !ok || field.IsBlock {
		return nil
	}

	typeName := manual.TypeName(field.Type)
	isInList := len(v.brackets) == 1 && v.brackets[0].Role == outline.List
	if isInList && typeName == "list of strings" {
		typeName = "string"
	} else if len(v.brackets) > 0 {
		return nil
	}

	if typeName == "string" && field.Name == "source_labels" {
		return v.listLabelItems(findOwner(v.argument))
	}

	var literals []string
	entry := v.describeField(v.argument.Parent, field.Name)
	switch typeName {
	case "boolean":
		literals = []string{"true", "false"}
	case "string":
		for _, value := range entry.ListValues(v.listBlockNames()) {
			literals = append(literals, strconv.Quote(value))
		}
	}

	var items []Item
	for _, literal := range literals {
		item := Item{Label: literal, Kind: ValueItem, Help: entry.Meaning, Text: literal}
		if literal == entry.Default {
			item.Detail = "default"
		}
		items = append(items, item)
	}
	return items
}

// listBlockNames returns the names of the blocks that may stand beside the argument.
func (v *valueCompleter) listBlockNames() []string {
	var names []string
	for _, f := range v.listFields(v.argument.Parent) {
		if f.IsBlock {
			names = append(names, f.Name)
		}
	}
	return names
}

// listReferences returns the exports that fit, and that would not form a cycle. operand is the text
// that they replace.
func (v *valueCompleter) listReferences(operand outline.Span) []Item {
	blocks := v.findModule(v.argument).listVisible()
	dependants := v.findDependants(blocks)

	// A list needs each receiver only once.
	isListed := map[string]bool{}
	if len(v.brackets) == 1 && v.brackets[0].Role == outline.List {
		for _, reference := range v.argument.References {
			isListed[reference.Text] = isListed[reference.Text] || reference.Span != operand
		}
	}

	var items []Item
	for _, block := range blocks {
		if dependants[block] || v.rejectsSignal(block) {
			continue
		}

		for _, export := range v.listExports(block) {
			f := v.findExportForm(block, export)
			isRepeated := f == plainForm && isListed[block.ID()+"."+export.Name]
			if f != noForm && !isRepeated {
				items = append(items, v.newReferenceItem(block, export, f))
			}
		}
	}
	return items
}

// findDependants returns the blocks that contain the argument, and the blocks that refer to these
// directly or indirectly.
func (v *valueCompleter) findDependants(blocks []*outline.Statement) map[*outline.Statement]bool {
	users := map[*outline.Statement][]*outline.Statement{}
	for _, block := range blocks {
		for s := range block.Descendants() {
			for _, reference := range s.References {
				used, _ := v.findModule(s).findBlock(reference)
				users[used] = append(users[used], block)
			}
		}
	}

	var pending []*outline.Statement
	for s := v.argument.Parent; s != nil; s = s.Parent {
		pending = append(pending, s)
	}

	dependants := map[*outline.Statement]bool{}
	for len(pending) > 0 {
		block := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if !dependants[block] {
			dependants[block] = true
			pending = append(pending, users[block]...)
		}
	}
	return dependants
}

// rejectsSignal reports whether the argument is an output of OpenTelemetry for a signal that a
// component does not accept.
func (v *valueCompleter) rejectsSignal(block *outline.Statement) bool {
	signals := v.lang.types[block.Name.Text].Signals
	isOutput := v.argument.Parent.Name.Text == "output"
	return isOutput && signals != nil && !slices.Contains(signals, v.argument.Name.Text)
}

func (v *valueCompleter) findExportForm(block *outline.Statement, export graph.Field) form {
	if export.Type == anyType {
		return v.findForm(v.sampleExport(block, export))
	}

	f, ok := v.forms[export.Type]
	if !ok {
		f = v.findForm(v.sampleExport(block, export))
		v.forms[export.Type] = f
	}
	return f
}

func (v *valueCompleter) findForm(sample any) form {
	if v.expected.accepts(sample) {
		return plainForm
	}

	t := reflect.TypeOf(sample)
	switch t.Kind() {
	case reflect.Map:
		if t.Elem() != anyType && v.expected.accepts(newSample(t.Elem()).Interface()) {
			return withKeyForm
		}
	case reflect.Struct:
		if v.expected.accepts([]any{sample}) {
			return inListForm
		}
	}
	return noForm
}

func (v *valueCompleter) newReferenceItem(block *outline.Statement, export graph.Field, f form) Item {
	name := block.ID() + "." + export.Name
	item := Item{
		Label:  name,
		Kind:   ReferenceItem,
		Detail: manual.TypeName(export.Type),
		Help:   v.lang.help.DescribeExport(block.Name.Text, export.Name).Meaning,
		Text:   name,
	}

	switch f {
	case inListForm:
		item.Text = "[" + name + "]"
	case withKeyForm:
		var s snippet
		s.writeStop(name+`["`, "key", `"]`)
		item.setText(&s)
	}
	return item
}

// listVariables returns the variables of the enclosing foreach blocks.
func (v *valueCompleter) listVariables() []Item {
	var items []Item
	for m := v.findModule(v.argument); m != nil; m = m.outer() {
		if m.variable != "" {
			items = append(items, Item{Label: m.variable, Kind: ReferenceItem, Detail: "item of foreach", Text: m.variable})
		}
	}
	return items
}

// listFunctions returns the functions and constants whose result may fit.
func (v *valueCompleter) listFunctions(hasArguments bool) []Item {
	var items []Item
	for _, f := range v.lang.help.Functions() {
		if !v.expected.accepts(sampleResult(f.Name)) {
			continue
		}

		item := Item{Label: f.Name, Kind: FunctionItem, Help: f.Text, Text: f.Name}
		switch {
		case isConstant(f.Name):
			item.Kind = ValueItem
		case !hasArguments:
			var s snippet
			s.writeStop(f.Name+"(", "", ")")
			item.setText(&s)
		}
		items = append(items, item)
	}
	return items
}
