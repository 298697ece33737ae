package writer

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/deliver"
)

// The records of a failing tenant leave the queue in which they have failed, for a queue of their own or a peer.
func TestErrorEndsWhenAllDataHasArrived(t *testing.T) {
	barred := deliver.Answer{Outcome: deliver.Barred, Text: "401"}
	for _, fault := range []deliver.Answer{unavailable, internalError, barred, unreachable} {
		for _, nodeOfShop := range []string{"a", "b"} {
			runFleet(t, func(t *testing.T, f *fleet) {
				nodes := []*node{f.start("a", nil), f.start("b", nil)}
				f.setFault(func(_, _, tenant string) deliver.Answer { return map[string]deliver.Answer{"bank": fault}[tenant] })
				for range 40 {
					f.writeOnce(nodeOfShop, "shop/1")
					f.writeOnce("b", "bank/1")
					f.wait(time.Second)
				}

				f.setFault(nil)
				f.wait(f.maxBackoff + 30*time.Second)
				f.checkComplete()

				for _, n := range nodes {
					_, err := n.Health()
					if s := n.status(); err != nil || s.Err != "" || !s.FailingSince.IsZero() {
						t.Errorf("after %s, with the other tenant on %s: health %v, error %q", fault.Text, nodeOfShop, err, s.Err)
					}
				}
			})
		}
	}
}
