package fleet

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/condition"
)

func findInFiles(t *testing.T, glob, pattern string) (matches [][]string) {
	paths, _ := filepath.Glob(glob)
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		matches = append(matches, regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)...)
	}

	if len(matches) == 0 {
		t.Fatalf("%s has no match for %s", glob, pattern)
	}
	return matches
}

func TestManualHasTheRulesOfTheVerdict(t *testing.T) {
	want := map[string]string{}
	for code, r := range rules {
		want[string(code)] = string(r.severity)
	}

	got := map[string]string{}
	for _, row := range findInFiles(t, "../docs/data-flow.md", "(?m)^\\| `([a-z-]+)` \\| (lost|delayed|warning|note)\\b") {
		got[row[1]] = row[2]
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-rules +manual:\n%s", diff)
	}
}

func TestEveryCodeHasARule(t *testing.T) {
	declared := append(
		findInFiles(t, "../base/condition/*.go", ` Code = "(.+?)"`),
		findInFiles(t, "../base/accounting/*.go", ` Kind = "(.+?)"`)...)

	for _, match := range declared {
		if _, ok := rules[condition.Code(match[1])]; !ok {
			t.Errorf("%s has no rule", match[1])
		}
	}
}
