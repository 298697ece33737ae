package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// judgeNodes returns the fleet of the nodes, which are named a, b and so on.
func judgeNodes(nodes ...Node) Status {
	f := Status{At: time.Now(), Nodes: nodes}
	for i := range nodes {
		nodes[i].Name = string(rune('a' + i))
		NewObserver(Config{}).addProblems(&nodes[i], f.At)
	}

	f.addToVerdict(listProblems(&f)...)
	return f
}

func newFaultyNode(code condition.Code, detail string, endpoints ...string) (n Node) {
	for _, e := range endpoints {
		n.Conditions = append(n.Conditions, condition.Condition{Code: code, Component: "w", Endpoint: e, Detail: detail})
	}
	return n
}

func TestEachEndpointIsAProblemWithItsOwnNodes(t *testing.T) {
	f := judgeNodes(
		newFaultyNode(condition.InputUnreadable, "denied", "/3", "/4", "/5"),
		newFaultyNode(condition.InputUnreadable, "denied", "/1", "/2", "/3"))

	checkRows(t, f, "warning [b] /1: denied; warning [b] /2: denied; warning [a b] /3: denied; warning [a] /4: denied; warning [a] /5: denied")
	if p := f.Problems[2]; p.Count != 1 || p.Endpoint != "/3" {
		t.Errorf("got %+v", p)
	}
	if a, b := f.Nodes[0].Details, f.Nodes[1].Details; len(a) != 1 || a[0].Key != b[0].Key {
		t.Errorf("the keys of %+v and %+v differ", a, b)
	}
}

func TestNoteIsNoProblem(t *testing.T) {
	n := newFaultyNode(condition.InputInvalid, "no port", "shop/db")
	f := judgeNodes(n, n)
	if len(f.Problems)+len(f.Nodes[0].Problems) > 0 {
		t.Errorf("got the problems %q and %q", f.Verdict, f.Nodes[0].Problems)
	}

	want := []string{"w: shop/db: no port"}
	if !slices.Equal(f.ListNotes(), want) || !slices.Equal(f.Nodes[0].Notes, want) {
		t.Fatalf("got the notes %q and %q", f.ListNotes(), f.Nodes[0].Notes)
	}
	if note := f.NoteDetails[0]; note.Code != condition.InputInvalid || note.Endpoint != "shop/db" {
		t.Errorf("got %+v", note)
	}
}

func TestVerdictDoesNotDependOnWording(t *testing.T) {
	f := func(code condition.Code, message, want string) {
		t.Helper()
		n := newFaultyNode(code, message, "")
		failure := condition.Failure{Status: 503, Detail: "a: b"}
		n.Queues = []status.Endpoint{{Component: "w", FailingSince: time.Now().Add(-time.Hour), Err: "HTTP 404", Failure: failure}}
		checkRows(t, judgeNodes(n), "delayed [a] the receiver answered HTTP 503: a: b"+want)
	}
	f(condition.WriterBlocked, "any text", "")
	f(condition.ComponentUnhealthy, "disk: the receiver is fine", "; warning [a] disk: the receiver is fine")

	a := newFaultyNode(condition.ComponentUnhealthy, "x", "")
	b := newFaultyNode(condition.ComponentUnhealthy, "y", "")
	checkRows(t, judgeNodes(a, b, a), "warning [a b c] x; on b: y")
}

func TestRejectionOfSomeOrAllRequestsHasOneIdentity(t *testing.T) {
	some := status.Endpoint{URL: "U", Dropped: map[string]int64{"http_400": 1}, Failure: condition.Failure{Status: 400, Detail: "out of order"}}
	all := some
	all.FailingSince = time.Now().Add(-time.Hour)
	all.Refused = true

	for _, e := range []status.Endpoint{some, all} {
		list := judgeNodes(Node{Queues: []status.Endpoint{e}}).Problems
		p := list[0]
		if got := fmt.Sprint(len(list), " ", p.Code, " ", p.Endpoint, " ", p.Status); got != "1 receiver-rejects U 400" {
			t.Errorf("got %q", got)
		}
		if !strings.HasSuffix(p.Cause, "HTTP 400: out of order") {
			t.Errorf("the cause is %q", p.Cause)
		}
	}
}

// A peer of 0.6.0 compares these keys with its own.
func TestErrorKeysAreStable(t *testing.T) {
	f := func(n Node, want string) {
		t.Helper()
		if got := judgeNodes(n).Nodes[0].Details[0].Key; got != want {
			t.Errorf("got the key %q, want %q", got, want)
		}
	}
	member := func(code condition.Code, detail string) Node {
		return Node{Conditions: []condition.Condition{{Code: code, Detail: detail}}}
	}

	const alone = "peers were expected and none was found: another secret"
	f(member(condition.PeersMissing, alone), alone)
	f(member(condition.ClusterTooSmall, "fewer than 4 members"), "fewer than 4 members ")
	f(newFaultyNode(condition.ComponentUnhealthy, "x", ""), "w is unhealthy: x")
	f(newFaultyNode(condition.InputUnreadable, "denied", "/1"), "w input-unreadable")
	f(Node{Config: Configuration{Err: "/a:2:1: x"}}, configRejected+":2:1: x")
}

func TestCountOfItemsDoesNotDependOnNodes(t *testing.T) {
	type extents = []condition.Extent
	f := func(list extents, want int) {
		t.Helper()
		var nodes []Node
		for _, e := range list {
			n := newFaultyNode(condition.ComponentUnhealthy, "denied", "")
			n.Conditions[0].Extent = e
			nodes = append(nodes, n)
		}

		if got := judgeNodes(nodes...).Problems; len(got) != 1 || got[0].Count != want || got[0].Cause != "denied" {
			t.Errorf("%v: got %+v; want the count %d", list, got, want)
		}
	}

	f(extents{{Local: 4}}, 4)
	f(extents{{Local: 4}, {Local: 4}, {Local: 1}}, 4)
	f(extents{{Owned: 3}}, 3)
	f(extents{{Owned: 1}, {Owned: 2}}, 3)
	f(extents{{Local: 1}, {}}, 0)
}

func TestDeathExplainsMissingPeers(t *testing.T) {
	alone := ApplyRule(Problem{Code: condition.PeersMissing})
	death := newDeathProblem(Event{Node: "b"})

	if got := dropExplained([]Problem{death, alone}); len(got) != 1 || got[0].Code != condition.NodeGone {
		t.Errorf("got %+v", got)
	}
	if got := dropExplained([]Problem{alone}); len(got) != 1 {
		t.Errorf("without a death: got %+v", got)
	}
}

func TestTargetThatIsSetAsideIsOneProblem(t *testing.T) {
	n := newFaultyNode(condition.TargetSetAside, "the target T is set aside: it is fatal", "T")
	n.Down = []DownGroup{{Job: "j", Err: "set aside until 12:00:00 UTC: it is fatal", Count: 1}, {Job: "j", Err: "dial: refused", Count: 1}}

	const want = "warning [a] 1 target down in job j: dial: refused; warning [a] the target T is set aside: it is fatal"
	if got := formatRows(judgeNodes(n).Problems); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
