package ui

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/balance"
)

func TestMovesOfSharedDiscoveryAreCalledHosts(t *testing.T) {
	var s balance.State
	s.Busiest = "a"
	s.Worst = 1.4
	s.After = 1.1
	s.Targets = 2
	if _, text := describeBalance(&s, true); !strings.Contains(text, "Moving 2 hosts or other targets") {
		t.Error(text)
	}
}
