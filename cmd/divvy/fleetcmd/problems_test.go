package fleetcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// checkPrinted fails the test unless show prints the lines in a row, at the given width.
func checkPrinted(t *testing.T, columns int, show func(printer), lines ...string) {
	t.Helper()
	var out strings.Builder
	show(printer{w: &out, columns: columns})
	if want := strings.Join(lines, "\n") + "\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

func TestStatusShowsProblemsAndDeadNodes(t *testing.T) {
	f := newSettledFleet()
	f.Nodes[0].Events = []fleet.Event{{At: now.Add(-time.Minute), Node: "c", Kind: "died"}}
	f.Problems = []fleet.Problem{{
		Text:      "a and b: loki.write.out gets 401",
		Severity:  fleet.SeverityDelayed,
		Component: "loki.write.out",
		Cause:     "the receiver responds with 401 Unauthorized: the token has expired",
		Since:     now.Add(time.Minute), // by a clock that is ahead
		Nodes:     fleet.NewNodeSet("a", "b"),
		Runbook:   "runbooks#x",
	}}
	show := func(p printer) { criteria{}.showStatus(p, observation{resp: apiResponse{at: now}, fleet: f}, "") }

	checkPrinted(t, 80, show,
		"delayed  loki.write.out: the receiver responds with 401 Unauthorized: the token",
		"         has expired",
		"         on a and b, since now",
		"         divvy doc runbooks#x")
	checkPrinted(t, 0, show, "delayed   loki.write.out  now    a,b    divvy doc runbooks#x  a and b: loki.write.out gets 401")
	checkPrinted(t, 0, show, "c     dead     1m ago")
}

func TestTopShowsFailingWritersFirst(t *testing.T) {
	newBalance := func(id string, rates accounting.Rates, held int64) accounting.Balance {
		total := accounting.Account{Unit: "lines", Rates: rates, Counts: accounting.Counts{Held: held}}
		return accounting.Balance{Component: id, Totals: []accounting.Account{total}}
	}
	steps := []accounting.Account{{Step: "stage.json", Last: accounting.Failure{At: now, Error: "not JSON"}}}

	v := topView{fleet: newSettledFleet(), stepErrors: map[string]string{"loki.process.b": describeStepError(steps)}}
	v.fleet.Nodes[1].Queues = []status.Endpoint{{Component: "loki.write.out", Err: "401", FailingSince: now}}
	v.balances.Components = []accounting.Balance{
		newBalance("loki.process.a", accounting.Rates{Out: 2}, 0),
		newBalance("loki.process.b", accounting.Rates{Out: 2, Failed: 1}, 0),
		newBalance("loki.write.out", accounting.Rates{Held: 2}, 70),
	}

	checkPrinted(t, 80, v.show,
		"COMPONENT       UNIT   IN  OUT  LOST  HELD",
		"loki.write.out  lines   2    0     0    70",
		"    401",
		"loki.process.b  lines   3    2     1     0",
		"    stage.json: not JSON",
		"loki.process.a  lines   2    2     0     0")
	checkPrinted(t, 0, v.show, "LAST ERROR",
		"loki.write.out  lines   2    0       0        0     0         0       0    70  401")
}
