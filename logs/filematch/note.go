package filematch

import (
	"fmt"

	"github.com/divvy-collector/divvy/telemetry"
)

// lookalikes are labels that people write instead of __path__.
var lookalikes = []string{"path", "__path", "_path_", "_path", "__filename__", "filename", "file"}

// A Note is a diagnostic about targets that lack the label __path__.
type Note struct {
	Text string // empty if all targets have the label
	All  bool   // no target has the label
}

// Set updates the note for list. It reports whether the problem has newly appeared.
func (n *Note) Set(list []telemetry.Target) (isNew bool) {
	before := *n
	missing := 0
	hint := ""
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
		n.Text = fmt.Sprintf("%d of %d targets have no label %s, so no file is read for them%s",
			missing, len(list), Path, hint)
	}
	return before.Text == "" && missing > 0
}
