package fleet

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestPeersReportTheCrashLoopOfANodeWithoutADisk(t *testing.T) {
	// Each instance of b serves for a minute and dies.
	f := func(instances string, sinceLast time.Duration, b *Node, want string) {
		t.Helper()
		a := Node{Name: "a"}
		now := noon
		for _, instance := range instances {
			serving := []Peer{{Name: "b", Instance: string(instance), From: now}}
			a.Events = append(a.Events, diffPeers(nil, serving, now)...)

			now = now.Add(time.Minute)
			dead := serving[0]
			dead.Down = true
			dead.DownAt = now.Add(-time.Second)
			a.Events = append(a.Events, diffPeers(serving, []Peer{dead}, now)...)
		}

		s := Status{At: now.Add(sinceLast), Nodes: []Node{a}}
		if b != nil {
			s.Nodes = append(s.Nodes, *b)
		}
		checkRows(t, s, want)
	}

	const loop = "warning [b] the process keeps crashing or being killed: see the log of the previous one, and its memory limit"
	running := &Node{Name: "b", Instance: "9"}
	f("123", time.Second, running, loop)
	f("12", time.Second, running, "")
	f("123", maxCrashPause, running, "")
	f("111", time.Second, running, "") // pauses
	f("129", time.Second, running, "")

	f("123", time.Second, nil, "warning [b] the node died and has not come back; it keeps crashing")
	f("123", 5*time.Minute, nil, loop)

	own := condition.Condition{Code: condition.CrashLoop, Detail: "its own report"}
	f("123", time.Second, &Node{Name: "b", Conditions: []condition.Condition{own}}, "warning [b] its own report")
}
