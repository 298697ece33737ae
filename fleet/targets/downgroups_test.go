package targets

import (
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet"
)

func TestManyErrorsDoNotHideAJob(t *testing.T) {
	list := []outage{{Job: "b", Cause: "x"}}
	for i := range 2 * maxDownGroups {
		list = append(list, outage{Job: "a", Cause: strconv.Itoa(i)})
	}

	got := map[string]int{}
	for _, g := range groupOutages(list, nil, nil) {
		got[g.Job] += g.Count
	}
	if got["a"] != 2*maxDownGroups || got["b"] != 1 {
		t.Errorf("got %v", got)
	}
}

func TestDownPodsNameTheirHosts(t *testing.T) {
	down := []outage{{Key: 1, Job: "agent", Cause: "refused"}, {Key: 2, Job: "agent", Cause: "refused"}}
	groups := groupOutages(down, nil, map[rowKey]string{{key: 1}: "n7", {key: 2}: "n3"})

	if got := judgeNode(fleet.Node{Name: "a", Down: groups}); len(got) != 1 || !strings.HasSuffix(got[0].Cause, "; on host n3, n7") {
		t.Errorf("got %+v", got)
	}
}

// judgeNode returns the problems of a fleet that has only n.
func judgeNode(n fleet.Node) []fleet.Problem {
	f := fleet.Status{Nodes: []fleet.Node{n}}
	f.Judge()
	return f.Problems
}

func TestApplicationOutlivesItsPods(t *testing.T) {
	for _, pod := range []string{"cart-api-5d8f7c6b9-x2x7k", "cart-api-0", "cart-api-q9zzt"} {
		if got := nameApp(labels.FromStrings("__meta_kubernetes_namespace", "eu", "__meta_kubernetes_pod_name", pod)); got != "eu/cart-api" {
			t.Errorf("%s belongs to %s", pod, got)
		}
	}
}
