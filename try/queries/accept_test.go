package queries

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

func TestAcceptanceCoversOnlyItsQueryAndLabels(t *testing.T) {
	withoutPods := Aggregate(Aggregation{Rule: newRule(t, "g", aggregation.Sum)})
	drop := Drop(selectMetric("g"))

	f := func(entry string, e Effect, want Verdict, unmatched int) {
		t.Helper()
		list, err := ReadAcceptances(strings.NewReader("- {" + entry + "}"))
		if err != nil {
			t.Fatal(err)
		}

		set := newSet(t, "- {alert: A, expr: sum(g) by (pod)}")
		if n := len(set.Accept(list)); n != unmatched || set.Check(e).Verdict != want {
			t.Errorf("%s: %d unmatched and %s, want %d and %s", entry, n, set.Check(e).Verdict, unmatched, want)
		}
	}

	const query = `place: alert "A", query: sum by (pod) (g), `
	f(query+"without: [pod, instance]", withoutPods, Accepted, 0)
	f(query+"without: [pod]", withoutPods, Breaks, 0)
	f(query+"without: [pod, instance]", drop, Breaks, 0)
	f(query+"drop: true", drop, Accepted, 0)
	f(`place: alert "B", query: sum by (pod) (g), drop: true`, drop, Breaks, 1)
	f(`place: alert "A", query: sum(g), drop: true`, drop, Breaks, 1)
	f(`place: alert "A", file: f, drop: true`, drop, Breaks, 1)
}

func TestInvalidAcceptancesAreRejected(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := ReadAcceptances(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %s", text, err, want)
		}
	}
	f("- {drop: true}", "entry 1 has no query")
	f("query: g", "line 1: found a mapping instead of a list;")
	f("- g", "line 1: found the text `g` instead of an entry;")
	f("- {query: g}", "entry 1 needs either")
	f("- query: g\n  witout: [a]", "line 2: field witout is unknown;")
}
