package balancer

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// discoveryLag is how much later than its peers a healthy node may get a new list of targets. With a much
// shorter lag, ordinary changes of the targets would prevent plans.
const discoveryLag = 15 * time.Second

// A listDigest summarises the shared targets of one component on one node.
type listDigest struct {
	Digest  owner.SetDigest `json:"digest,string"`
	Changed time.Time       `json:"changed"`
}

// addFitness adds the fields that show whether this node could serve the targets of others.
func (a *Adviser) addFitness(h *loadReport) {
	if a.cfg.Fault != nil {
		h.Fault = a.cfg.Fault()
	}
	h.Starved = a.cfg.IsStarved != nil && a.cfg.IsStarved()

	if a.cfg.TargetSummary != nil {
		h.Lists = map[string]listDigest{}
		for _, c := range a.cfg.TargetSummary() {
			h.Lists[c.Component] = listDigest{c.Digest, c.Changed}
		}
	}
}

// describeUnfit names a node that might not serve the targets that it gets, or returns "". Such a
// node has little load, so a plan would prefer it. Lists that all change often may differ. The plan
// relieves the busy nodes, so those may be short of CPU time.
func describeUnfit(reports []loadReport, busy []string, now time.Time) string {
	first := reports[0]
	for _, h := range reports {
		if h.Fault != "" {
			return fmt.Sprintf("%s cannot do its work: %s", h.Name, h.Fault)
		}
		if h.Starved && !slices.Contains(busy, h.Name) {
			return h.Name + " is short of CPU time"
		}

		all := map[string]listDigest{}
		maps.Copy(all, first.Lists)
		maps.Copy(all, h.Lists)
		for _, id := range slices.Sorted(maps.Keys(all)) {
			a, b := first.Lists[id], h.Lists[id]

			// Lists differ briefly after each change. A difference counts only if one of them
			// has stopped changing.
			if a.Digest != b.Digest && max(now.Sub(a.Changed), now.Sub(b.Changed)) > discoveryLag {
				return fmt.Sprintf("%s and %s have different targets in %s", first.Name, h.Name, id)
			}
		}
	}
	return ""
}
