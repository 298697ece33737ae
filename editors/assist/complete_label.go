package assist

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
)

// listLabelItems returns the __meta_ labels that the rules of a component can read.
func (r *resolver) listLabelItems(block *outline.Statement) []Item {
	var items []Item
	isListed := map[string]bool{}

	for _, origin := range r.listLabelOrigins(block) {
		for _, label := range r.listLabels(origin) {
			if !isListed[label] {
				isListed[label] = true
				items = append(items, newLabelItem(label, origin))
			}
		}
	}
	return items
}

// listLabelOrigins returns a block, the components that apply its rules, and the components that
// provide the targets of these, directly or indirectly.
func (r *resolver) listLabelOrigins(block *outline.Statement) []*outline.Statement {
	origins := []*outline.Statement{block}
	for _, user := range r.findModule(block).listVisible() {
		if slices.Contains(r.listReferenced(user.Find("relabel_rules")), block) {
			origins = append(origins, user)
		}
	}

	for i := 0; i < len(origins); i++ { // the list grows
		targets := cmp.Or(origins[i].Find("targets"), origins[i].Find("path_targets"))
		for _, provider := range r.listReferenced(targets) {
			if !slices.Contains(origins, provider) {
				origins = append(origins, provider)
			}
		}
	}
	return origins
}

// listReferenced returns the blocks that an argument refers to. The argument may be nil.
func (r *resolver) listReferenced(argument *outline.Statement) []*outline.Statement {
	if argument == nil {
		return nil
	}

	var blocks []*outline.Statement
	for _, reference := range argument.References {
		if block, _ := r.findModule(argument).findBlock(reference); block != nil {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

// listLabels returns the labels that a component itself sets.
func (r *resolver) listLabels(block *outline.Statement) []string {
	role := strings.Trim(block.Find("role").Value(), "\"`")
	labels := r.lang.help.ListLabels(block.Name.Text, role)

	if attached := block.Find("attach_metadata"); attached != nil {
		for _, object := range attached.Body {
			if object.Value() != "false" {
				labels = append(labels, r.lang.help.ListAttachedLabels(block.Name.Text, object.Name.Text)...)
			}
		}
	}
	return labels
}

// newLabelItem returns the item for a label. A placeholder at its end becomes a tab stop.
func newLabelItem(label string, origin *outline.Statement) Item {
	literal := strconv.Quote(label)
	item := Item{Label: literal, Kind: ValueItem, Detail: origin.ID(), Text: literal}

	if prefix, placeholder, ok := strings.Cut(label, "<"); ok {
		var s snippet
		s.writeStop(`"`+prefix, strings.TrimSuffix(placeholder, ">"), `"`)
		item.setText(&s)
	}
	return item
}
