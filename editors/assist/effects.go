package assist

import (
	"fmt"

	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// An effect is a consequence of a new ID for the component types with a trait.
type effect struct {
	trait   component.Traits
	warning string

	// keptBy names the argument that avoids the effect if it is set to the present ID.
	keptBy string
}

var effects = []effect{
	{
		trait:   component.NamesScrapeJob,
		warning: "the job label changes for the targets that have none",
		keptBy:  "job_name",
	},
	{
		trait:   component.NamesLogJob,
		warning: "the job label of its lines changes, unless a target, labels or a rule sets it",
	},
	{
		trait:   component.NamesInstance,
		warning: "the instance label of its targets changes",
	},
	{
		trait:   component.NamesSharedInstance,
		warning: "the instance label of its target changes if it has several data sources",
	},
}

// listEffects returns a warning for each effect of a rename with these mentions.
func (r *resolver) listEffects(mentions []mention) []string {
	var warnings []string
	visited := map[*outline.Statement]bool{}

	for _, m := range mentions {
		// A mention in the header of a block is part of its ID.
		renamed := m.statement
		if renamed.IsArgument || isDeclare(renamed) {
			continue
		}

		for _, block := range r.listComponents(renamed, visited) {
			warnings = append(warnings, r.describeEffects(block, renamed)...)
		}
	}
	return warnings
}

// listComponents returns a built-in block itself, or the components that an instance or a foreach
// block contains. It skips the blocks in visited, and adds the others.
func (r *resolver) listComponents(block *outline.Statement, visited map[*outline.Statement]bool) []*outline.Statement {
	if visited[block] {
		return nil
	}
	visited[block] = true

	body := r.findDeclare(block)
	if block.Name.Text == "foreach" {
		body = block.Find("template")
	}
	if body == nil {
		return []*outline.Statement{block}
	}

	var found []*outline.Statement
	for _, inner := range body.Body {
		found = append(found, r.listComponents(inner, visited)...)
	}
	return found
}

// describeEffects returns the warnings for a component whose ID contains that of a renamed block.
func (r *resolver) describeEffects(block, renamed *outline.Statement) []string {
	subject := block.ID()
	if block != renamed {
		subject += " in " + renamed.ID()
	}

	var warnings []string
	for _, e := range effects {
		isAvoided := e.keptBy != "" && block.Find(e.keptBy) != nil
		if isAvoided || !r.lang.types[block.Name.Text].Traits.Has(e.trait) {
			continue
		}

		text := subject + ": " + e.warning
		switch {
		case e.keptBy == "":
		case block == renamed && block.Parent.Parent == nil:
			text += fmt.Sprintf("; to keep it, add %s = %q", e.keptBy, block.ID())
		default: // the ID depends on the instance
			text += fmt.Sprintf("; to keep it, set %s to its present value", e.keptBy)
		}
		warnings = append(warnings, text)
	}
	return warnings
}
