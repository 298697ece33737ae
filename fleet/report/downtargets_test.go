package report

import (
	"strconv"
	"strings"
	"testing"
)

func TestManyErrorsDoNotHideAJob(t *testing.T) {
	list := []Outage{{Job: "b", Cause: "x"}}
	for i := range 2 * maxDownGroups {
		list = append(list, Outage{Job: "a", Cause: strconv.Itoa(i)})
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
	down := []Outage{{Key: 1, Job: "agent", Cause: "refused"}, {Key: 2, Job: "agent", Cause: "refused"}}
	groups := groupOutages(down, nil, map[rowKey]string{{key: 1}: "n7", {key: 2}: "n3"})

	if got := listTargetProblems([]Node{{Name: "a", Down: groups}}); len(got) != 1 || !strings.HasSuffix(got[0].Cause, "; on host n3, n7") {
		t.Errorf("got %+v", got)
	}
}
