package fleet

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestLostNodeIsAProblemBrieflyAndThenANote(t *testing.T) {
	died := time.Now()
	a := Node{Name: "a", Events: []Event{{At: died, Seen: "a", Node: "b", Kind: EventDied}}}
	var silent []Silent
	f := func(after time.Duration, want string) {
		t.Helper()
		fleet := Status{At: died.Add(after), Nodes: []Node{a}, Silent: silent, Backlogs: mergeBacklogs([]Node{a})}
		judgeLostNodes(&fleet)

		var severities []Severity
		for _, p := range listProblems(&fleet) {
			severities = append(severities, p.Severity)
		}
		if got := fmt.Sprintf("%v backlogs=%d notes=%d", severities, len(fleet.Backlogs), len(fleet.ListNotes())); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(119*time.Second, "[warning] backlogs=0 notes=0")
	f(2*time.Minute, "[] backlogs=0 notes=1")
	f(time.Hour, "[] backlogs=0 notes=0")

	a.Queues = []status.Endpoint{{Stranded: []status.Backlog{{Node: "b", Items: 5, Seen: died}}}}
	f(20*time.Second, "[delayed] backlogs=1 notes=0")
	f(time.Minute, "[lost] backlogs=1 notes=0")
	f(2*time.Minute, "[] backlogs=0 notes=2")

	silent = []Silent{{Name: "b"}}
	f(time.Hour, "[delayed] backlogs=1 notes=0")
	silent = nil

	a.Queues[0].WaitsFor = "b"
	f(time.Hour, "[delayed] backlogs=2 notes=0") // with that of the waiting node

	a.Queues[0].WaitsFor = ""
	a.Queues[0].Stranded[0].Awaited = died.Add(time.Hour)
	f(61*time.Minute, "[lost] backlogs=1 notes=0")
	f(62*time.Minute, "[] backlogs=0 notes=1")

	a.Removed = []string{"b"}
	f(20*time.Second, "[lost] backlogs=1 notes=0")

	a.Queues = nil
	f(time.Second, "[] backlogs=0 notes=0")
	f(10*time.Minute, "[] backlogs=0 notes=0")
}
