package reference

import (
	"strings"
	"testing"
)

// buildPage returns a page with one argument for each pair of a path and a description.
func buildPage(summary string, pairs ...string) string {
	text := "# title\n\n" + summary + "\n\n## Arguments\n"
	for i := 0; i < len(pairs); i += 2 {
		name := pairs[i]
		if block, inner, isNested := strings.Cut(name, " > "); isNested {
			text += "\n### `" + block + "`\n"
			name = inner
		}
		text += "\n| name | type | default | meaning |\n|---|---|---|---|\n"
		text += "| `" + name + "` | string |  | " + pairs[i+1] + " |\n"
	}
	return text
}

func TestNoEffectListShowsEachMarkedArgumentOnce(t *testing.T) {
	var l NoEffectList
	add := func(name, summary string, pairs ...string) {
		t.Helper()
		if err := l.Add(name, buildPage(summary, pairs...)); err != nil {
			t.Error(err)
		}
	}

	add("a.inert", "Does nothing: it needs Windows.", "url", "No effect.")
	add("a.one", "Sends.",
		"url", "The address. Ignored with `file`.",
		"level", "No effect: there is one level.",
		"size", "No effect: there is no queue.",
		"queue", "No effect: there is no queue.",
		"queue > capacity", "No effect.")
	add("a.two", "Listens.",
		"level", "No effect: there is one level.",
		"tls", "Encrypts. No effect for `name`, `verify`: it is a server.")
	add("a.zero", "Reads.", "level", "No effect: there is one level.")

	const header = "| argument or block | reason |\n|---|---|\n"
	want := "# Title\n\nText.\n\n## Components that do nothing\n\n" +
		"These components load and are healthy, but none of their arguments has an effect.\n\n" +
		"| component | reason |\n|---|---|\n| [a.inert](a.inert.md) | it needs Windows |\n\n" +
		"## In several components\n\nIn [a.one](a.one.md), [a.two](a.two.md), [a.zero](a.zero.md):\n\n" +
		header + "| `level` | there is one level |\n\n" +
		"## By component\n\nThese tables do not repeat the arguments above.\n\n" +
		"### [a.one](a.one.md)\n\n" + header + "| `size`, `queue` | there is no queue |\n\n" +
		"### [a.two](a.two.md)\n\n" + header + "| `tls > name`, `tls > verify` | it is a server |\n"

	if got := l.Update("# Title\n\nText.\n\n## Components that do nothing\n\nStale.\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNoEffectListRejectsOtherWordings(t *testing.T) {
	f := func(meaning string) {
		t.Helper()
		err := new(NoEffectList).Add("a.one", buildPage("Sends.", "size", meaning))
		if err == nil || !strings.Contains(err.Error(), "size of a.one") {
			t.Errorf("%q: got the error %v", meaning, err)
		}
	}

	f("No effect.")
	f("No effect, as in Alloy.")
	f("Has no effect: there is no queue.")
	f("Checked, but without effect.")
}
