package coverage

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A node has targets, each given as "url label=value …", and a View of their owners.
type node struct {
	name    string
	targets []string
	owner   func(owner.Key) string // nil: it does not share its targets
}

// parseMark returns a target's mark. Its key is that of its labels and its URL.
func parseMark(target string) mark {
	words := strings.Fields(target)
	b := labels.NewBuilder(labels.FromStrings("__address__", words[0]))
	for _, w := range words[1:] {
		name, value, _ := strings.Cut(w, "=")
		b.Set(name, value)
	}
	return mark{Key: owner.TargetKey(b.Labels()), URL: "http://" + words[0], Labels: b.Labels()}
}

// buildOwnerTable returns the table of a node, and its marks.
func (n node) buildOwnerTable() (ownerTable, []mark) {
	b := newOwnerTable(n.name, n.owner != nil)
	var marks []mark
	for _, t := range n.targets {
		marks = append(marks, parseMark(t))
	}
	slices.SortFunc(marks, func(a, b mark) int {
		if a.Key < b.Key {
			return -1
		}
		return 1
	})
	for _, m := range marks {
		name := ""
		if n.owner != nil {
			name = n.owner(m.Key)
		}
		b.Add(m.Key, name)
	}
	return b, marks
}

// judgeNodes computes the coverage with a separate ownerTable for each node.
func judgeNodes(nodes ...node) judgement {
	var ownerTables []ownerTable
	var marks [][]mark
	for _, n := range nodes {
		b, m := n.buildOwnerTable()
		ownerTables, marks = append(ownerTables, b), append(marks, m)
	}
	odd, consistent := findOddKeys(ownerTables)
	return judgeOddKeys(ownerTables, odd, consistent, marks)
}

// singleOwner is the View in which one node owns everything.
func singleOwner(name string) func(owner.Key) string { return func(owner.Key) string { return name } }

// byTarget is the View in which each target has the owner that is named.
func byTarget(owners map[string]string) func(owner.Key) string {
	keys := map[owner.Key]string{}
	for target, name := range owners {
		keys[parseMark(target).Key] = name
	}
	return func(k owner.Key) string { return keys[k] }
}

// formatJudgement writes a judgement as text: counts, then a line for each place.
func formatJudgement(j judgement) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d targets, %d unowned, %d multiple\n", j.Targets, j.Unowned, j.Multiple)
	for i := range j.Places {
		fmt.Fprintf(&b, "%s: %s\n", j.Places[i].URL, j.Places[i].Text(false))
	}
	return b.String()
}

func TestFaultsAreDescribed(t *testing.T) {
	f := func(name, want string, nodes ...node) {
		t.Helper()
		want = strings.TrimLeft(strings.ReplaceAll(want, "\t", ""), "\n")
		if diff := cmp.Diff(want, formatJudgement(judgeNodes(nodes...))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	a := singleOwner("a")
	b := singleOwner("b")
	c := singleOwner("c")
	const remedy = "if a change is being rolled out, this ends when the last node has it; otherwise remove node-specific values, such as constants.hostname or sys.env, from the rule or the target that sets it"

	f("all agree", `
		2 targets, 0 unowned, 0 multiple
		`, node{"a", []string{"h:1", "h:2"}, b}, node{"b", []string{"h:1", "h:2"}, b})

	f("a label differs, and no node owns its variant", "\n"+
		"1 targets, 1 unowned, 0 multiple\n"+
		"http://h:1: label `instance` differs: \"a\" on node a, \"b\" on node b; each node takes it for a target of its own, and nobody scrapes it; "+remedy+"\n",
		node{"a", []string{"h:1 instance=a"}, b}, node{"b", []string{"h:1 instance=b"}, a})

	f("each node owns its variant", "\n"+
		"1 targets, 0 unowned, 1 multiple\n"+
		"http://h:1: label `instance` differs: \"a\" on node a, \"b\" on node b, \"c\" on node c; each node takes it for a target of its own, and a, b and c scrape it, more than once in all; "+remedy+"\n",
		node{"a", []string{"h:1 instance=a"}, a}, node{"b", []string{"h:1 instance=b"}, b}, node{"c", []string{"h:1 instance=c"}, c})

	f("exactly one node owns its variant", "\n"+
		"1 targets, 0 unowned, 0 multiple\n"+
		"http://h:1: label `instance` differs: \"a\" on node a, \"b\" on node b; each node takes it for a target of its own, and only a scrapes it now, but other nodes may start to; "+remedy+"\n",
		node{"a", []string{"h:1 instance=a"}, a}, node{"b", []string{"h:1 instance=b"}, a})

	f("two labels differ, other targets are consistent", "\n"+
		"2 targets, 1 unowned, 0 multiple\n"+
		"http://h:1: label `host` differs: \"x\" on node a, \"y\" on node b; each node takes it for a target of its own, and nobody scrapes it; "+remedy+" (zone, too)\n",
		node{"a", []string{"h:1 host=x zone=u job=j", "h:2"}, byTarget(map[string]string{"h:1 host=x zone=u job=j": "b", "h:2": "a"})},
		node{"b", []string{"h:1 host=y zone=v job=j", "h:2"}, byTarget(map[string]string{"h:1 host=y zone=v job=j": "a", "h:2": "a"})})

	f("a parameter", "\n"+
		"1 targets, 1 unowned, 0 multiple\n"+
		"http://h:1: URL parameter `sig` differs: \"1\" on node a, \"2\" on node b; each node takes it for a target of its own, and nobody scrapes it; "+
		"if a change is being rolled out, this ends when the last node has it; otherwise give it one value, or, for a signed URL, "+
		"add excluded_labels = [\"__param_sig\"] to the clustering block\n",
		node{"a", []string{"h:1 __param_sig=1"}, b}, node{"b", []string{"h:1 __param_sig=2"}, a})

	f("the owner lacks the target", `
		2 targets, 1 unowned, 0 multiple
		http://h:1: b does not find it: nobody scrapes it; compare the discovered targets of these nodes
		`, node{"a", []string{"h:1", "h:2"}, b}, node{"b", []string{"h:2"}, b})

	f("a node has no targets", `
		2 targets, 1 unowned, 0 multiple
		http://h:1: b does not find it: nobody scrapes it; compare the discovered targets of these nodes
		http://h:2: b does not find it: only a scrapes it now, but other nodes may start to; compare the discovered targets of these nodes
		`, node{"a", []string{"h:1", "h:2"}, byTarget(map[string]string{"h:1": "b", "h:2": "a"})}, node{"b", nil, nil})

	f("each node considers itself the owner", `
		1 targets, 0 unowned, 1 multiple
		http://h:1: a and b scrape it, more than once in all: nodes do not agree on who is in the cluster
		`, node{"a", []string{"h:1"}, a}, node{"b", []string{"h:1"}, b})

	f("each node considers the other the owner", `
		1 targets, 1 unowned, 0 multiple
		http://h:1: nobody scrapes it: nodes do not agree on who is in the cluster
		`, node{"a", []string{"h:1"}, b}, node{"b", []string{"h:1"}, a})

	f("one node is not clustered", `
		1 targets, 0 unowned, 1 multiple
		http://h:1: b scrapes all targets of this component, which other nodes share out: give it the same clustering block on every node
		`, node{"a", []string{"h:1"}, a}, node{"b", []string{"h:1"}, nil})

	f("the owner runs other software", `
		1 targets, 0 unowned, 0 multiple
		`, node{"a", []string{"h:1"}, c}, node{"b", []string{"h:1"}, c})
}

// One URL can have many targets, as with a prober. Targets that all nodes have are not faults, and
// a missing target is not confused with another one.
func TestTargetsAtOneURLAreDistinguished(t *testing.T) {
	all := []string{"h:1 __param_target=x", "h:1 __param_target=y", "h:1 __param_target=z"}
	b := singleOwner("b")
	j := judgeNodes(node{"a", all, b}, node{"b", all[:2], b})
	if j.Targets != 3 || j.Unowned != 1 || len(j.Places) != 1 || !slices.Equal(j.Places[0].missingOn, []string{"b"}) {
		t.Errorf("one that is missing: %+v", j)
	}
	withInstance := func(node string) (list []string) {
		for _, t := range all {
			list = append(list, t+" instance="+node)
		}
		return list
	}
	j = judgeNodes(node{"a", withInstance("a"), singleOwner("a")}, node{"b", withInstance("b"), b})
	if j.Targets != 3 || j.Multiple != 3 || len(j.Places) != 1 || !slices.Equal(j.Places[0].Labels, []string{"instance"}) {
		t.Errorf("a label differs on all targets: %+v", j)
	}
}

// The reference implementation checks each target separately.
func TestCountsMatchNaiveImplementation(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		names := []string{"a", "b", "c", "d"}[:2+r.IntN(3)]
		owners := map[owner.Key]string{}
		var nodes []node
		want := map[string]int{}
		targetsByNode := map[string][]string{}
		for i := range 20 {
			target := fmt.Sprintf("h:%d", i)
			owners[parseMark(target).Key] = names[r.IntN(len(names))]
			for _, n := range names {
				if r.IntN(5) > 0 {
					targetsByNode[n] = append(targetsByNode[n], target)
				}
			}
		}
		for _, n := range names {
			nodes = append(nodes, node{n, targetsByNode[n], func(k owner.Key) string { return owners[k] }})
			for _, target := range targetsByNode[n] {
				if _, ok := want[target]; !ok {
					want[target] = 0
				}
				if owners[parseMark(target).Key] == n {
					want[target]++
				}
			}
		}
		unowned := 0
		for n := range maps.Values(want) {
			if n == 0 {
				unowned++
			}
		}
		if j := judgeNodes(nodes...); j.Targets != len(want) || j.Unowned != unowned || j.Multiple != 0 {
			t.Fatalf("seed %d: %d targets, %d unowned, %d multiple; want %d, %d, 0", seed, j.Targets, j.Unowned, j.Multiple, len(want), unowned)
		}
	}
}

func TestOwnerTableSurvivesJSONRoundTrip(t *testing.T) {
	b, _ := node{"a", []string{"h:1", "h:2", "h:3"}, byTarget(map[string]string{"h:1": "a", "h:3": "c"})}.buildOwnerTable()
	text, err := json.Marshal(b)
	if err != nil {
		t.Fatal(err)
	}
	var got ownerTable
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	got.Nodes = b.Nodes
	if diff := cmp.Diff(b, got, cmp.AllowUnexported(ownerTable{})); diff != "" {
		t.Error(diff)
	}
}

func FuzzOwnerTable(f *testing.F) {
	b, _ := node{"a", []string{"h:1", "h:2"}, singleOwner("b")}.buildOwnerTable()
	text, err := json.Marshal(b)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add([]byte(`{"keys":"AAAAAAAAAAE=","owners":"AAE=","names":["",""]}`))
	f.Add([]byte(`{"keys":"AAAAAAAAAAE=","owners":"AAI=","names":[""]}`))
	f.Add([]byte(`{"names":[]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var b ownerTable
		if json.Unmarshal(text, &b) != nil {
			return
		}
		b.Nodes = []string{"x"}
		other := newOwnerTable("y", true)
		other.Add(7, "x")
		ownerTables := []ownerTable{b, other}
		odd, consistent := findOddKeys(ownerTables)
		if j := judgeOddKeys(ownerTables, odd, consistent, nil); j.Targets < len(b.keys) {
			t.Errorf("%d keys are %d targets", len(b.keys), j.Targets)
		}
	})
}

func TestNodesOfOneOwnerTableHaveTheSameValues(t *testing.T) {
	ownerTables := []ownerTable{{Nodes: []string{"a"}}, {Nodes: []string{"b", "c"}}}
	var list []oddTarget
	for n, value := range []string{"new", "old"} {
		for _, id := range []string{"1", "2"} {
			list = append(list, oddTarget{mark{Labels: labels.FromStrings("id", id, "v", value)}, &keyState{ownerTables: 1 << n}})
		}
	}
	if _, values := findDifferingLabels(ownerTables, list); formatValues(values) != `"new" on node a, "old" on node b, "old" on node c` {
		t.Errorf("the values are %s", formatValues(values))
	}
}
