package ownership

import (
	"testing"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// buildQuorumView returns a View with a quorum of two. The first serving member owns the item.
func buildQuorumView(members ...owner.Member) owner.View {
	var loans []owner.Loan
	for i, m := range members {
		loans = append(loans, owner.Loan{At: key + owner.Key(i), Holder: m.Name})
	}
	return owner.NewView(members...).WithLoans(loans).WithQuorum(owner.Quorum{Size: 2})
}

func TestStateSurvivesABriefLossOfTheQuorum(t *testing.T) {
	c := newCluster(t, buildQuorumView(
		owner.Member{Name: "a", Until: at(10)},
		owner.Member{Name: "c", From: at(10.01)},
		owner.Member{Name: "b"},
	))
	c.expect(40, "0.0 a starts after ", "10.0 a stops", "12.0 c starts after a")
}

func TestOldStateWaitsUntilANewOwnerListsItsItem(t *testing.T) {
	c := newCluster(t, buildQuorumView(
		owner.Member{Name: "a", Until: at(10)},
		owner.Member{Name: "c", From: at(600)},
		owner.Member{Name: "b"},
	))
	c.setKeys("c")
	c.expect(620, "0.0 a starts after ", "10.0 a stops")

	c.setKeys("c", key)
	c.expect(640, "620.0 c starts after a")
}

func TestSmallerSideOfASplitResumesFromTheLargerOne(t *testing.T) {
	first := owner.Member{Name: "a", Until: at(10)}
	c := newCluster(t, buildQuorumView(first, owner.Member{Name: "a", From: at(60)}, owner.Member{Name: "b"}, owner.Member{Name: "c"}))
	a := c.nodes["a"]
	a.view = buildQuorumView(owner.Member{Name: "a"}, owner.Member{Name: "b", Until: at(10)})
	a.isMuted = true
	c.expect(59, "0.0 a starts after ", "10.0 a stops", "25.0 b starts after ")

	a.isMuted = false
	c.setView(c.nodes["b"].view)
	c.expect(90, "60.0 b stops", "61.0 a starts after b")
}
