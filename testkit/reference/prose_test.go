package reference

import (
	"reflect"
	"strings"
	"testing"
)

func TestUpdatePreservesTextBelowBlockHeadings(t *testing.T) {
	const text = "An example:\n\n```text\n## Exports\n### `other`\n| name | type |\n```\n\n| `url` | a | b | c |\n\n"
	want := strings.Replace(page, "### `endpoint`\n\n", "### `endpoint`\n\n"+text, 1)

	if got, missing := update(want); got != want || missing != nil {
		t.Errorf("missing %q in\n%s", missing, got)
	}
}

func TestBlockWithoutArgumentsHasHeadingOnlyWithText(t *testing.T) {
	type arguments struct {
		Plain     struct{} `alloy:"plain,block,optional"`
		Explained struct{} `alloy:"explained,block,optional"`
	}
	const want = "# a\n\n## Arguments\n\n| name | type | default | meaning |\n|---|---|---|---|\n" +
		"| `plain` | block |  | One. |\n| `explained` | block |  | Two. |\n\n### `explained`\n\nAn example.\n"

	p := Page{Name: "a", Arguments: reflect.TypeFor[arguments]()}
	if got, _ := p.Update(want+"\n### `plain`\n", nil); got != want {
		t.Errorf("got\n%s", got)
	}
}
