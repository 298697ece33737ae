package fleet

import (
	"strings"
	"testing"
)

func TestHostsAndAgentsCountInTheAssessment(t *testing.T) {
	f := func(want State, wantReason string, awaited []string, agents Status) {
		t.Helper()
		node := Node{Name: "a", Config: Configuration{Hash: "1234"}, Awaited: awaited}
		status := Status{Nodes: []Node{node}, Agents: &Agents{Status: agents}}

		if got := status.Assess(); got.State != want || !strings.Contains(strings.Join(got.Unexamined, " "), wantReason) {
			t.Errorf("got %+v, want %v with %q", got, want, wantReason)
		}
	}

	f(StateWell, "", nil, Status{})
	f(StateUnknown, "on host b", []string{HostPrefix + "b"}, Status{})
	f(StateUnknown, "not known to a", []string{AllHosts}, Status{})
	f(StateUnknown, "b (timeout)", nil, Status{Silent: []Silent{{Name: "b", Reason: "timeout"}}})
	f(StateFaulty, "", nil, Status{Problems: []Problem{{}}})
}
