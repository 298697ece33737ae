package fleet

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Quorum describes whether the cluster has its minimum number of members.
type Quorum struct {
	Needed   int       `json:"needed"`            // members required for scraping; 0 or 1: no minimum
	Serving  int       `json:"serving"`           // members that serve
	Admits   bool      `json:"admits"`            // scraping is allowed: there are enough members, or the wait has timed out
	Since    time.Time `json:"since,omitzero"`    // since when there are too few; zero: there are enough, or never were
	Deadline time.Time `json:"deadline,omitzero"` // when scraping starts regardless; zero: never
}

// quorumOf returns the quorum of a view at a time.
func quorumOf(view owner.View, now time.Time) Quorum {
	required := view.Quorum()
	q := Quorum{Needed: required.Size, Serving: view.Size(now), Admits: view.Admits(now)}

	if since, below := view.Below(now); below && !since.IsZero() {
		q.Since = since
		if required.Timeout > 0 {
			q.Deadline = since.Add(required.Timeout)
		}
	}
	return q
}
