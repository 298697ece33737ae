// Package condition describes faults as values. The place where a fault arises reports a Condition.
// Package fleet groups the conditions of all nodes by their fields, looks up the severity and
// the runbook by their Code, and writes the sentence last.
//
// Invariant: no decision depends on the wording of Condition.Detail. It only tells causes apart: see FindReason.
package condition

import "time"

// A Condition is a fault on one node.
type Condition struct {
	Code      Code      `json:"code"`
	Component string    `json:"component,omitempty"` // empty: it concerns the node
	Endpoint  string    `json:"endpoint,omitempty"`  // the URL, path or object, without secrets
	Status    int       `json:"status,omitempty"`    // of an HTTP response
	Since     time.Time `json:"since,omitzero"`      // zero: not known
	Detail    string    `json:"detail,omitempty"`    // the error and its remedy
	Extent    Extent    `json:"extent,omitzero"`     // zero: the fault is not limited to some items
}

// An Extent counts the items that a fault affects on one node, such as files or targets.
type Extent struct {
	Local int `json:"local,omitempty"` // items that each node has, or has its own version of
	Owned int `json:"owned,omitempty"` // shared items, which only their owner counts
}

// A Code is the type of a fault. Its value is part of the API.
type Code string

// Codes that any component can report.
const (
	InputUnreadable Code = "input-unreadable" // a configured file, directory or server cannot be read
	InputInvalid    Code = "input-invalid"    // a discovered object or target is invalid, and is ignored
	InputLost       Code = "input-lost"       // data has disappeared or was skipped before it was read
	StorageDamaged  Code = "storage-damaged"  // stored data is corrupt, and is lost
	StorageFailing  Code = "storage-failing"  // state cannot be saved or loaded, so data may be repeated
)
