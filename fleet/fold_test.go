package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestNewFaultComesFirstAmongAHundredOldOnes(t *testing.T) {
	now := time.Now()
	old := Node{Name: "a"}
	for i := range 100 {
		old.Down = append(old.Down, DownGroup{Job: fmt.Sprint("job", 100+i), Err: "connection refused", Count: 1, Since: now.Add(-time.Hour)})
	}
	fresh := Node{Name: "b", Down: []DownGroup{
		{Job: "job100", Err: "the certificate has expired", Count: 1, Since: now},
		{Job: "pods", App: "eu/cart", Err: "connection refused", Count: 2, Since: now.Add(-time.Minute)},
	}}

	var got []string
	for _, p := range FoldProblems(listProblems(&Status{At: now, Nodes: []Node{old, fresh}})) {
		got = append(got, fmt.Sprint(p.Nodes.Names(), now.Sub(p.Since), " ", p.Text))
	}

	want := []string{
		"[b] 0s 1 target down in job job100: the certificate has expired",
		"[b] 1m0s 2 targets of eu/cart down in job pods: connection refused",
		"[a] 1h0m0s 1 target down in job job100: connection refused",
		"[a] 1h0m0s 1 target down in job job101: connection refused; likewise job102, job103, job104, job105 and 94 more",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s", strings.Join(got, "\n"))
	}
}

func TestProblemThatMovesHasOneStartAndOneEnd(t *testing.T) {
	start := time.Now()
	down := []Problem{{Code: condition.TargetsDown, Job: "shop", Since: start}}

	var a, b problemLog
	a.observe("a", down, start.Add(time.Second))
	a.observe("a", nil, start.Add(2*time.Second))
	b.observe("b", down, start.Add(3*time.Second))
	b.observe("b", nil, start.Add(4*time.Second))

	var got []string
	for _, e := range MergeEvents(a.listEvents(start), b.listEvents(start)) {
		got = append(got, fmt.Sprint(e.Kind, " ", e.At.Sub(start)))
	}
	if !slices.Equal(got, []string{"problem 0s", "resolved 4s"}) {
		t.Errorf("got %q", got)
	}
}
