package help

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The introduction of a reference page names the __meta_ labels of its component in code spans. If
// they depend on the role of a discovery, it has a table:
//
//	| role | labels |
//	| all | `__meta_a_<role>_name` |
//	| `pod` | `__meta_a_pod_ip`, `__meta_a_pod_label_<name>` |
//	| `endpoints` | `__meta_a_ready`, and the labels of `pod` |
var (
	metaLabel = regexp.MustCompile("`(__meta_[a-z0-9_<>]*[a-z0-9>])`")
	roleRow   = regexp.MustCompile("(?m)^\\| `(\\w+)` \\|(.*)$")

	// borrowedLabels matches a sentence that refers to the labels of another page.
	borrowedLabels = regexp.MustCompile("labels that \\[([\\w.]+)\\]\\S+ sets with `role = \"(\\w+)\"`")
)

const rolePlaceholder = "<role>"

// ListLabels returns the __meta_ labels that a component type provides to rules, sorted. An unknown
// role selects all roles. A label may end with a placeholder, such as <name>.
func (x *Index) ListLabels(block, role string) []string {
	intro := x.pages[block].Intro
	if match := borrowedLabels.FindStringSubmatch(intro); match != nil {
		intro = x.pages[match[1]].Intro
		role = match[2]
	}

	rows := map[string]string{}
	for _, match := range roleRow.FindAllStringSubmatch(intro, -1) {
		rows[match[1]] = match[2]
	}
	common := roleRow.ReplaceAllString(intro, "") + x.DescribeArgument(block, []string{"relabel_rules"}).Meaning

	var labels []string
	for _, r := range selectRoles(rows, role) {
		labels = append(labels, listMatches(metaLabel, strings.ReplaceAll(common, rolePlaceholder, r)+rows[r])...)
	}
	slices.Sort(labels)
	return slices.Compact(labels)
}

// selectRoles returns the roles whose rows apply to a role.
func selectRoles(rows map[string]string, role string) []string {
	row, isKnown := rows[role]
	if !isKnown && len(rows) > 0 {
		return slices.Collect(maps.Keys(rows))
	}

	inherited := slices.DeleteFunc(listMatches(codeSpan, row), func(name string) bool { return rows[name] == "" })
	return append(inherited, role)
}

// ListAttachedLabels returns the labels that a discovery adds for the metadata of a related object,
// such as the node of a pod.
func (x *Index) ListAttachedLabels(block, object string) []string {
	var labels []string
	for _, label := range listMatches(metaLabel, x.pages[block].Intro) {
		if strings.Contains(label, rolePlaceholder) && strings.HasSuffix(label, "<name>") {
			labels = append(labels, strings.Replace(label, rolePlaceholder, object, 1))
		}
	}
	return labels
}
