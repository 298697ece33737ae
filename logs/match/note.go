package match

import (
	"fmt"

	"github.com/divvy-collector/divvy/telemetry"
)

// lookalikes are labels that people write instead of __path__.
var lookalikes = []string{"path", "__path", "_path_", "_path", "__filename__", "filename", "file"}

// A Note says which targets name no file, to whoever wonders why nothing is read.
type Note struct {
	Text string // "": all targets name a file
	All  bool   // none does
}

// Set notes which targets of list name no file. It reports whether that is news: it was not
// so before.
func (n *Note) Set(list []telemetry.Target) (isNew bool) {
	before, missing, hint := *n, 0, ""
	for _, t := range list {
		if t.Get(Path) != "" {
			continue
		}
		missing++
		for _, name := range lookalikes {
			if v := t.Get(name); v != "" && hint == "" {
				hint = fmt.Sprintf("; write %s = %q instead of %s", Path, v, name)
			}
		}
	}
	*n = Note{}
	if missing > 0 {
		n.All = missing == len(list)
		n.Text = fmt.Sprintf("%d of %d targets have no label %s, so no file is read for them%s", missing, len(list), Path, hint)
	}
	return before.Text == "" && missing > 0
}
