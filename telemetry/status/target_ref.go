package status

import "github.com/divvy-collector/divvy/cluster/owner"

// A TargetRef identifies the series of a target to other components and nodes. Its JSON is sent between nodes.
type TargetRef struct {
	Key    owner.Key `json:"key"`
	Labels uint64    `json:"labels"`        // their labels.StableHash
	Job    string    `json:"job,omitempty"` // the job label, if it comes from the component and not from discovery
}

// A Listing is the state of a TargetRef in a component. Greater values take precedence.
type Listing uint8

// The listings.
const (
	Unlisted   Listing = iota
	Relabelled         // its series have other labels here
	Continued          // its series continue here, or may once the component has its first targets
)
