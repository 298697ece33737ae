package compare

import (
	"strings"
	"testing"
)

func TestDataIsEqualOnlyIfEachSignalWasCompared(t *testing.T) {
	f := func(want Verdict, sections ...Section) {
		t.Helper()
		if got := (Report{Sections: sections}).Judge(); got != want {
			t.Errorf("%+v is %s, want %s", sections, got, want)
		}
	}

	equal := Section{Jobs: []Job{{Equal: 1, Undecided: 1}}}
	f(Equal, equal)
	f(Inconclusive)
	f(Inconclusive, equal, Section{Jobs: []Job{{Undecided: 1}}})
	f(Inconclusive, Section{Jobs: equal.Jobs, Error: "timeout"})
	f(Different, Section{Error: "timeout"}, Section{Jobs: []Job{{Equal: 9}, {Changed: 1}}})
	f(Different, Section{Jobs: []Job{{Equal: 9, Missing: 1}}})
	f(Different, Section{Jobs: []Job{{Equal: 9, Additional: 1}}})

	if got := (Report{Sections: []Section{equal}, Faults: []string{"discovery fails"}}).Judge(); got != Inconclusive {
		t.Errorf("a trial with a fault is %s", got)
	}
}

func TestTextOfItemsStaysText(t *testing.T) {
	difference := Difference{Kind: Missing, Count: 1, Examples: []string{"a\nb\x1b[2J"}}
	r := Report{Sections: []Section{{Jobs: []Job{{Name: "x\ty", Missing: 1, Differences: []Difference{difference}}}}}}

	var text strings.Builder
	err := r.WriteText(&text)
	if got := text.String(); err != nil || strings.ContainsAny(got, "\x1b\t") || !strings.Contains(got, `a\nb`) {
		t.Errorf("the text is %q, the error %v", got, err)
	}
}
