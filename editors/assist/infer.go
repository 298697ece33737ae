package assist

import (
	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// An inferrer finds types during one request. The arguments and exports of a module have none of
// their own, so it derives them from the module's body.
type inferrer struct {
	*resolver

	// An entry exists before it is computed, which ends the recursion in an invalid module.
	arguments map[*outline.Statement]expectation // by argument block
	samples   map[*outline.Statement]any         // by argument or export block
}

func newInferrer(r *resolver) *inferrer {
	return &inferrer{
		resolver:  r,
		arguments: map[*outline.Statement]expectation{},
		samples:   map[*outline.Statement]any{},
	}
}

// expectAt returns the expectation at an offset in the value of an argument.
func (in *inferrer) expectAt(argument *outline.Statement, offset int) expectation {
	var e expectation
	field, isKnown := in.findField(argument)

	switch {
	case isKnown && field.Type != anyType:
		e.typ = field.Type
	case isKnown:
		if declare := in.findDeclare(argument.Parent); declare != nil {
			e = in.expectArgument(findLabelled(declare, "argument", field.Name))
		}
	}

	for _, b := range argument.ListOpenBrackets(offset) {
		e = e.enter(b)
	}
	return e
}

// expectArgument returns the expectation at the first typed use of an argument block.
func (in *inferrer) expectArgument(block *outline.Statement) expectation {
	if e, ok := in.arguments[block]; ok {
		return e
	}
	in.arguments[block] = expectation{}

	for s := range block.Parent.Descendants() {
		for _, reference := range s.References {
			used, _ := in.findModule(s).findBlock(reference)
			isWhole := reference.Text == block.ID()+".value" && !isIndexed(s.File, reference)
			if used != block || !isWhole {
				continue
			}

			if e := in.expectAt(s, reference.Start); e.typ != nil && e.typ != anyType {
				in.arguments[block] = e
				return e
			}
		}
	}
	return expectation{}
}

func isIndexed(f *outline.File, reference outline.Name) bool {
	return reference.End < len(f.Text) && f.Text[reference.End] == '['
}

// sampleExport returns a sample of an export of a block.
func (in *inferrer) sampleExport(block *outline.Statement, export graph.Field) any {
	if declare := in.findDeclare(block); declare != nil {
		block = findLabelled(declare, "export", export.Name)
	} else if block.Name.Text != "argument" {
		return newSample(export.Type).Interface()
	}

	if _, ok := in.samples[block]; !ok {
		in.samples[block] = nil
		in.samples[block] = in.sampleInterface(block)
	}
	return in.samples[block]
}

// sampleInterface returns a sample for an export block or an argument block. That of an argument
// comes from the first instance that sets it, or else from its use, or else from its default.
func (in *inferrer) sampleInterface(block *outline.Statement) any {
	if block.Name.Text == "export" {
		return in.sampleValue(block.Find("value"))
	}

	declare := block.Parent
	if !isDeclare(declare) {
		return nil
	}

	for _, instance := range in.findModule(declare).listVisible() {
		if instance.Name.Text != declare.Label.Text {
			continue
		}
		if sample := in.sampleValue(instance.Find(block.Label.Text)); sample != nil {
			return sample
		}
	}

	if sample := in.expectArgument(block).sample(); sample != nil {
		return sample
	}
	return in.sampleValue(block.Find("default"))
}

// sampleValue evaluates an argument with samples in place of the exports that it refers to.
func (in *inferrer) sampleValue(argument *outline.Statement) any {
	if argument == nil {
		return nil
	}

	vars := graph.Vars{}
	for _, reference := range argument.References {
		block, words := in.findModule(argument).findBlock(reference)
		if block == nil {
			continue
		}

		samples := map[string]any{}
		for _, export := range in.listExports(block) {
			samples[export.Name] = in.sampleExport(block, export)
		}
		setVariable(vars, reference.Words[:words], samples)
	}

	value, _ := evaluate(argument.Value(), vars)
	return value
}

// setVariable stores a value in nested maps.
func setVariable(vars map[string]any, path []outline.Word, value any) {
	for _, w := range path[:len(path)-1] {
		inner, ok := vars[w.Text].(map[string]any)
		if !ok {
			inner = map[string]any{}
			vars[w.Text] = inner
		}
		vars = inner
	}
	vars[path[len(path)-1].Text] = value
}
