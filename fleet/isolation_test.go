package fleet

import (
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestIsolatedNodeDoesNotBlameItsPeers(t *testing.T) {
	f := func(want string, deadAtEachUpdate ...string) {
		t.Helper()
		var line timeline
		for i, dead := range slices.Concat([]string{""}, deadAtEachUpdate) {
			var peers []Peer
			for _, name := range []string{"a", "b", "c"} {
				isDead := strings.Contains(dead, name)
				peers = append(peers, Peer{Name: name, Self: name == "a", From: at(-60), Down: isDead, Gone: isDead, DownAt: at(i / 4 * 10)})
			}
			line.update("a", peers, owner.View{}, at(10*i), func() []owner.Locator { return nil })
		}
		var got []string
		for _, e := range line.listEvents()[3:] {
			got = append(got, e.Node+" "+e.Kind)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%v: %v, want %s", deadAtEachUpdate, got, want)
		}
	}
	f("a isolated", "bc", "c", "")
	f("a isolated, a isolated", "bc", "", "", "bc", "")
	f("b died, b returned", "b", "")
	f("c died, a isolated", "bc", "c")
}
