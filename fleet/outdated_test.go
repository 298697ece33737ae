package fleet

import "testing"

func TestOutdatedNodeIsNoWitnessForItsPeers(t *testing.T) {
	f := func(asked string, nodes []Node, want NodeSet) {
		t.Helper()
		status := Status{Asked: asked, Nodes: nodes}
		if got := status.ListOutdatedProblems(); len(got) != 1 || got[0].Nodes != want {
			t.Errorf("asked at %s: got %+v, want the nodes %v", asked, got, want.Names())
		}
	}

	f("a", []Node{{Name: "a", Jobs: []Job{}}, {Name: "b"}, {Name: "c"}}, NewNodeSet("b", "c"))
	f("b", []Node{{Name: "a"}, {Name: "b"}, {Name: "c"}}, NewNodeSet("b"))
}
