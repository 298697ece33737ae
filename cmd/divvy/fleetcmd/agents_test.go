package fleetcmd

import (
	"testing"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
)

func newFleetWithAgents() *fleet.Status {
	f := newSettledFleet()
	f.Agents = &fleet.Agents{Status: newSettledFleet(), Config: "old"}

	steady := accounting.Level{Usual: 10, Settled: 10}
	for i := range f.Agents.Nodes {
		n := &f.Agents.Nodes[i]
		n.Config.Components = map[string]string{"stages": ""}
		n.Flows = []accounting.Flow{{Component: "stages", Role: accounting.RoleProcessor, Unit: accounting.Lines, In: steady, Out: steady}}
	}
	return &f
}

func TestGateJudgesTheAgents(t *testing.T) {
	f := func(want string, c criteria, change func(*fleet.Agents)) {
		t.Helper()
		status := newFleetWithAgents()
		change(status.Agents)
		if got := c.findAwaited(*status); got != want {
			t.Errorf("waits for %q, want %q", got, want)
		}
	}

	compared := criteria{baseline: newFleetWithAgents()}
	dropAll := func(a *fleet.Agents) { a.Nodes[0].Flows[0].Out.Settled, a.Nodes[1].Flows[0].Out.Settled = 0, 0 }
	silence := func(a *fleet.Agents) { a.Silent = []fleet.Silent{{Name: "c", Reason: "timeout"}} }
	fail := func(a *fleet.Agents) { a.Problems = []fleet.Problem{{Component: "writer"}} }

	f("", compared, func(*fleet.Agents) {})
	f("1 problem to end (stages)", compared, dropAll)
	f("the agents: a and b to run the configuration new", compared, func(a *fleet.Agents) { a.Config = "new" })
	f("the agents: c to respond (timeout)", compared, silence)
	f("1 problem to end (writer)", criteria{}, fail)
	f("1 problem to end (writer)", criteria{baseline: new(newSettledFleet())}, fail)
	f("the agents: data to pass through scrape", criteria{}, func(a *fleet.Agents) { a.Nodes[1].Awaited = []string{"scrape"} })

	f("", criteria{unknown: []string{"scrape"}}, func(a *fleet.Agents) { a.Nodes[1].Awaited = []string{"scrape"} })
	f("", criteria{unknown: []string{"agents"}}, silence)
	f("1 problem to end (writer)", criteria{unknown: []string{"agents"}}, fail)
}

func TestLossOnAgentsPrecedesWarningOfCluster(t *testing.T) {
	f := newFleetWithAgents()
	f.Problems = []fleet.Problem{{Severity: fleet.SeverityWarning}}
	f.Agents.Problems = []fleet.Problem{{Severity: fleet.SeverityLost}}

	got := criteria{}.judgeWithAgents(*f).failing
	if len(got) != 2 || got[0].Severity != fleet.SeverityLost {
		t.Errorf("got %+v", got)
	}
}
