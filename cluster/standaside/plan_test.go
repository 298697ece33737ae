package standaside

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRoutineComparisonsOfALargeClusterOpenNoConnections(t *testing.T) {
	var d Detector
	s := State{Peers: strings.Split("abcdefghijklmnopqrst", ""), Connected: []string{"c", "m"}, Targets: func(func(Target, Result) bool) {}}
	now := time.Unix(1000, 0)
	var polled []string
	for range 4 {
		now = now.Add(pollPeriod)
		polled = append(polled, d.Plan(now, s).Peers...)
	}
	if !slices.Equal(polled, []string{"m", "c", "m", "c"}) {
		t.Errorf("%v were polled", polled)
	}
	d.lists.isUrgent = true
	if len(d.Plan(now, s).Peers) != maxCompared {
		t.Error("a suspicion is not checked with the other peers")
	}
}
