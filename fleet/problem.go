package fleet

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// A Problem is one entry of the fleet's verdict. It has one cause, however many nodes it affects.
type Problem struct {
	Text      string `json:"text"`                // one sentence with the nodes, the component and the cause
	About     string `json:"about"`               // the category: targets, delivery, component or cluster
	Component string `json:"component,omitempty"` // ID of the affected component, if any
	IsLoss    bool   `json:"loss,omitempty"`      // data is lost, and not only late

	Severity Severity  `json:"severity"`
	Cause    string    `json:"cause"`          // the fault without the component, the nodes and the time
	Since    time.Time `json:"since,omitzero"` // the earliest start on any node; zero: not known
	Nodes    NodeSet   `json:"nodes,omitzero"` // the affected nodes; empty if it concerns none in particular
	Runbook  string    `json:"runbook"`        // a section of the manual, such as "runbooks#divvybackloggrowing"

	// Code, Component, Job, App, Tenant, Endpoint, Status and Reason identify a problem, also across restarts.
	Code     condition.Code `json:"code,omitempty"`     // empty in a baseline from before 0.5.0
	Endpoint string         `json:"endpoint,omitempty"` // the receiver, path, object or absent node; empty: none or several
	Status   int            `json:"status,omitempty"`   // of the receiver's response
	Job      string         `json:"job,omitempty"`      // of the affected targets
	App      string         `json:"app,omitempty"`      // see Job.App
	Tenant   string         `json:"tenant,omitempty"`   // whose items are rejected
	Reason   string         `json:"reason,omitempty"`   // the error without names and numbers; empty: the other fields suffice
	Count    int            `json:"count,omitempty"`    // of the affected targets, logs, objects or tenants
}

// Values of Problem.About.
const (
	AboutTargets   = "targets"   // targets are down
	AboutDelivery  = "delivery"  // delivery to a receiver
	AboutComponent = "component" // a component is unhealthy
	AboutCluster   = "cluster"   // any other problem
)

// A Severity says what a problem does to the data.
type Severity string

// Values of Severity, the worst first.
const (
	SeverityLost    Severity = "lost"    // data is lost
	SeverityDelayed Severity = "delayed" // data is kept, and arrives late
	SeverityWarning Severity = "warning" // data is neither lost nor late so far
	SeverityNote    Severity = "note"    // the state may be normal; only in Status.NoteDetails
)

// rank returns the position of s in the list of problems.
func (s Severity) rank() int {
	return -slices.Index([]Severity{SeverityWarning, SeverityDelayed, SeverityLost}, s)
}

// ChooseEarlier returns the earlier of two times, of which a zero one is not known.
func ChooseEarlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
