package reference

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/web/manual"
)

const indexIntro = "# Reference\n\n" +
	"A page for each component, with its arguments, their types and defaults, and an example that works. " +
	"[Arguments without effect](no-effect.md) lists those that divvy accepts but does not use, " +
	"and [Functions](../functions.md) the functions that expressions can call.\n"

// An Index is the list of all pages: README.md of the reference.
type Index struct {
	components map[string]string // rows of a table, by namespace
	shared     string            // rows for the pages of shared arguments
}

// Add lists a page, with the first sentence of its text.
func (i *Index) Add(name, page string) {
	row := fmt.Sprintf("| %s | %s |\n", formatPageLink(name), manual.ParseReference(page).Summarise())

	namespace, _, isComponent := strings.Cut(name, ".")
	if !isComponent {
		i.shared += row
		return
	}

	if i.components == nil {
		i.components = map[string]string{}
	}
	i.components[namespace] += row
}

// String returns the page.
func (i *Index) String() string {
	var b strings.Builder
	b.WriteString(indexIntro)

	for _, namespace := range slices.Sorted(maps.Keys(i.components)) {
		fmt.Fprintf(&b, "\n## %s\n\n| component | description |\n|---|---|\n%s", namespace, i.components[namespace])
	}

	b.WriteString("\n## Arguments of several components\n\n| | |\n|---|---|\n" + i.shared)
	return b.String()
}

func formatPageLink(name string) string { return fmt.Sprintf("[%s](%s.md)", name, name) }
