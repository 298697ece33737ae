package reference

import (
	"fmt"
	"strings"
)

// An Index is the list of all pages: README.md of the reference.
type Index struct{ components, shared []string }

// Add lists a page, with the first sentence of its text.
func (i *Index) Add(name, page string) {
	_, text, _ := strings.Cut(page, "\n")
	first, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	first, _, _ = strings.Cut(first, ". ")
	row := fmt.Sprintf("| [%s](%s.md) | %s |\n", name, name, strings.TrimSuffix(first, "."))
	if strings.Contains(name, ".") {
		i.components = append(i.components, row)
	} else {
		i.shared = append(i.shared, row)
	}
}

// String returns the page.
func (i *Index) String() string {
	return "# Reference\n\nA page for each component, with its arguments, their types and defaults, and an example that works.\n\n" +
		"| component | description |\n|---|---|\n" + strings.Join(i.components, "") +
		"\n## Arguments of several components\n\n| | |\n|---|---|\n" + strings.Join(i.shared, "")
}
