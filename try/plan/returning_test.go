package plan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/try/rules"
)

func TestReturningSeriesAreNamed(t *testing.T) {
	drop, err := rules.Parse("rule {\nsource_labels = [\"a\"]\nregex = \"b\"\naction = \"drop\"\n}")
	if err != nil {
		t.Fatal(err)
	}

	f := func(limit uint, list []*rules.Rule, want string) {
		t.Helper()
		running := State{Model: newScrapeModel(Limits{Series: 80}, "node")}
		running.Components[0].Rules = [][]*rules.Rule{drop}
		next := newScrapeModel(Limits{Series: limit}, "node")
		next.Components[0].Rules = [][]*rules.Rule{list}

		p := Compare(running, next)
		if got := fmt.Sprint(p.Uncomputed); !strings.Contains(got, want) || !p.IsComputed(Series) {
			t.Errorf("limit %d: got %s, want %s", limit, got, want)
		}
		if want == "" && len(p.Uncomputed) > 0 {
			t.Errorf("limit %d: got %v", limit, p.Uncomputed)
		}
	}
	f(80, drop, "")
	f(150, drop, "will return, about 70 at most")
	f(0, drop, "will return. ")
	f(80, nil, "rule drops now may return")
}
