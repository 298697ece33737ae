package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// playProblems lets node c observe one list of problems each second, and describes its events.
func playProblems(lists ...[]Problem) string {
	var log problemLog
	start := time.Unix(1800000000, 0)
	for n, problems := range lists {
		log.observe("c", problems, start.Add(time.Duration(n)*time.Second))
	}

	var rows []string
	for _, e := range log.listEvents(start) {
		rows = append(rows, fmt.Sprintf("%s %q %s %s", e.At.Sub(start), e.Node, e.Kind, e.Text))
	}
	slices.Sort(rows)
	return strings.Join(rows, "; ")
}

func TestEventNamesTheNodesOfAProblemInsteadOfItsObserver(t *testing.T) {
	f := func(want string, nodes ...string) {
		t.Helper()
		drift := Problem{Code: condition.ConfigDrift, Severity: SeverityWarning, Cause: "drift", Nodes: NewNodeSet(nodes...)}
		if got := playProblems([]Problem{drift}); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(`0s "c" problem warning: drift`)
	f(`0s "c" problem warning: drift`, "c")
	f(`0s "b" problem warning: drift`, "b")
	f(`0s "" problem warning: drift (on a and b)`, "a", "b")
}

func TestProblemIsNotResolvedWhileItsCauseLasts(t *testing.T) {
	behind := Problem{Code: condition.QueueBehind, Severity: SeverityDelayed, Component: "w", Endpoint: "U", Cause: "behind"}
	failing := Problem{Code: condition.ReceiverFailing, Severity: SeverityDelayed, Component: "w", Endpoint: "U", Cause: "timeout"}

	f := func(next Problem, wantEnd string) {
		t.Helper()
		got := playProblems([]Problem{behind}, []Problem{next}, nil)
		if want := wantEnd + ` "c" resolved delayed: w: behind`; !strings.Contains(got, want) {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(failing, "2s")

	f(Problem{Code: condition.ReceiverRejects, Component: "w", Endpoint: "U"}, "1s")

	failing.Endpoint = "V"
	f(failing, "1s")
}
