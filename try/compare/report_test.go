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
	f(Inconclusive, Section{Signal: "logs", Jobs: []Job{{Equal: 1}, {Undecided: 50}}})
	f(Inconclusive, equal, Section{Jobs: []Job{{Undecided: 1}}})
	f(Inconclusive, Section{Jobs: equal.Jobs, Error: "timeout"})
	f(Different, Section{Error: "timeout"}, Section{Jobs: []Job{{Equal: 9}, {Changed: 1}}})
	f(Different, Section{Jobs: []Job{{Equal: 9, Missing: 1}}})
	f(Different, Section{Jobs: []Job{{Equal: 9, Additional: 1}}})

	if got := (Report{Sections: []Section{equal}, Faults: []string{"discovery fails"}}).Judge(); got != Inconclusive {
		t.Errorf("a trial with a fault is %s", got)
	}
}

func TestJobsOfAnOmittedSourceAreNotMissing(t *testing.T) {
	f := func(isCollected bool, want Verdict, advice string) {
		t.Helper()
		s := Section{Jobs: []Job{{Name: "app", Equal: 1}, {Name: "syslog", Missing: 9}}}
		s.ExcuseAbsentJobs("listener", nil, map[string]bool{"syslog": isCollected})

		if got := (Report{Sections: []Section{s}}).Judge(); got != want || !strings.Contains(s.Error, advice) {
			t.Errorf("%+v is %s, want %s", s, got, want)
		}
	}

	f(false, Inconclusive, `{job!~"syslog"}`)
	f(true, Different, "")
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
